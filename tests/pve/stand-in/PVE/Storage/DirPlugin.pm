# SPDX-License-Identifier: GPL-2.0-or-later
# A stand-in for Proxmox's base class, with only the methods that the tests reach.
package PVE::Storage::DirPlugin;

use v5.36;

use File::Basename qw(basename);
use File::Path qw(make_path);
use JSON::PP qw(decode_json);
use List::Util qw(first);

my %FOLDER = (iso => 'template/iso', backup => 'dump');

sub check_config ($class, $storeid, $config, @) {
    $class->options->{$_} or die "unknown option $_\n" for keys %$config;
    return $config;
}

sub parse_volname ($class, $volname) {
    my ($head, $name) = split m{/}, $volname, 2;
    return $FOLDER{$head} ? ($head, $name) : ('images', $name, $head);
}

sub filesystem_path ($class, $scfg, $volname) {
    my ($type, $name, $vmid) = $class->parse_volname($volname);
    return (join('/', $scfg->{path}, $FOLDER{$type} // "images/$vmid", $name), $vmid, $type);
}

sub activate_storage ($class, $storeid, $scfg, @) {
    return make_path(map { "$scfg->{path}/$_" } 'images', values %FOLDER);
}

sub activate_volume ($class, $storeid, $scfg, $volname, $snapshot = undef) {
    return -e $class->filesystem_path($scfg, $volname, $snapshot) || die "no volume $volname\n";
}

sub deactivate_volume (@) { return }

sub find_free_diskname ($class, $storeid, $scfg, $vmid, $format, @) {
    my $taken = join ' ', map { $_->{volid} } $class->list_images($storeid, $scfg, $vmid)->@*;
    return 'vm-' . first { index($taken, $_) < 0 } map { "$vmid-disk-$_.$format" } 0 .. 9;
}

sub alloc_image ($class, $storeid, $scfg, $vmid, $format, @rest) {
    my $volname = "$vmid/" . $class->find_free_diskname($storeid, $scfg, $vmid, $format);
    make_path("$scfg->{path}/images/$vmid");
    system(qw(qemu-img create -q -f), $format, "$scfg->{path}/images/$volname", "$rest[1]K") == 0
        or die "cannot create $volname\n";
    return $volname;
}

sub volume_size_info ($class, $scfg, $storeid, $volname, @) {
    my ($path) = $class->filesystem_path($scfg, $volname);
    open my $info, '-|', qw(qemu-img info --output=json), $path or die "qemu-img: $!\n";
    my $text = do { local $/ = undef; <$info> };
    close $info or die "cannot examine $path\n";
    return decode_json($text)->{'virtual-size'};
}

sub free_image ($class, $storeid, $scfg, $volname, @) {
    return unlink scalar $class->filesystem_path($scfg, $volname);
}

sub list_volumes ($class, $storeid, $scfg, $vmid, $type) {
    return $class->list_images($storeid, $scfg, $vmid) if $type eq 'images';
    my @files = glob "$scfg->{path}/$FOLDER{$type}/*";
    return [map { +{ volid => "$storeid:$type/" . basename($_) } } @files];
}

1;
