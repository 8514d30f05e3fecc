# SPDX-License-Identifier: GPL-2.0-or-later
# A stand-in for Proxmox's extraction of a disk from an OVA: it makes the same calls of a storage.
package PVE::GuestImport;

use v5.36;

use File::Path qw(make_path remove_tree);

use PVE::Storage;

sub extract_disk_from_import_file ($volid, $vmid) {
    my ($id, $ova, $member, $format) = $volid =~ m{\A(\w+):(.*[.]ova)/(.*[.](\w+))\z};
    my $config = PVE::Storage::config();
    my $root = $config->{ids}{$id}{path};
    my $folder = "$root/images/$vmid/tmp_${$}_$vmid";
    make_path($folder);
    system('tar', '-C', $folder, '-xf', "$root/$ova", $member) == 0 or die "tar has failed\n";
    my $image = PVE::Storage::vdisk_alloc($config, $id, $vmid, $format, undef, 1024);
    rename "$folder/$member", PVE::Storage::path($config, $image) or die "rename: $!\n";
    remove_tree($folder);
    return $image;
}

1;
