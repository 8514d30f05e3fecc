# SPDX-License-Identifier: GPL-2.0-or-later
# The storage type "botella" of Proxmox VE (docs/guide/proxmox.md): a directory storage whose raw
# files have the volume's own snapshots and clones.  A change is durable when its method returns.
#
# Proxmox's daemons run in taint mode.  Its API grows by appending arguments, and its callers may
# omit trailing ones, so the signatures end in defaults and "@".
package PVE::Storage::Custom::BotellaPlugin;

use v5.36;

use Fcntl qw(O_CREAT O_EXCL O_WRONLY S_ISREG);
use File::Basename qw(dirname);
use File::Path qw(make_path);
use List::Util qw(any min none);

use Botella::Mount;
use Botella::RawStream;
use PVE::Tools ();

use parent 'PVE::Storage::DirPlugin';

my $NEWEST_API = 15;
my $DISK_NAME = qr{[^/\s]+[.]raw};
my $EXTRACTED_NAME = qr{[^/\s]+[.](?:qcow2|vmdk)};    # see _is_extraction
my $DISK_MODE = oct '640';
my $TEMPLATE_MODE = oct '440';

# Those that can have the same value on every node.
my @MOUNT_OPTIONS = qw(debug initiator nodev noexec nosuid secret-file suspend timeout watchdog
    zone);

my %FEATURES = (
    clone => [qw(base snapshot)],
    copy => [qw(base disk snapshot)],
    rename => [qw(disk)],
    snapshot => [qw(disk snapshot)],
    sparseinit => [qw(base disk)],
    template => [qw(disk)],
);

# --- configuration ---

sub api (@) { return min(PVE::Storage->APIVER, $NEWEST_API) }

sub type (@) { return 'botella' }

sub plugindata (@) {
    my %content = map { $_ => 1 } qw(backup images import iso none snippets vztmpl);
    return {
        content => [\%content, { images => 1 }],
        format => [{ raw => 1 }, 'raw'],
        'sensitive-properties' => {},
    };
}

sub properties (@) {
    return {
        source => {
            type => 'string',
            description => 'LUN of the Botella volume: iscsi://PORTAL/IQN/LUN, a device, '
                . 'label:NAME or uuid:UUID.',
        },
        'volume-uuid' => {
            type => 'string',
            description => 'UUID of the Botella volume. A node that finds another one refuses it.',
        },
    };
}

sub options (@) {
    my @optional = qw(bwlimit content disable format max-protected-backups nodes options
        prune-backups shared volume-uuid);
    return { path => { fixed => 1 }, source => {}, map { $_ => { optional => 1 } } @optional };
}

sub _source ($scfg) {
    my ($source) = ($scfg->{source} // '') =~ m{\A((?:iscsi://|label:|uuid:|/)[^\s@]+)\z}
        or die "source must be iscsi://PORTAL/IQN/LUN, a device, label:NAME or uuid:UUID; "
        . "CHAP credentials belong in the mount option secret-file\n";
    return $source;
}

sub _mount_options ($scfg) {
    my $names = join '|', @MOUNT_OPTIONS;
    return map {
        /\A((?:$names)(?:=\S+)?)\z/ ? $1 : die "mount option '$_' is not one of: @MOUNT_OPTIONS\n"
    } split /,/, $scfg->{options} // '';
}

# $create is also set whenever storage.cfg is read.
sub check_config ($class, $storeid, $config, $create = 0, @rest) {
    _source($config) if $create || defined $config->{source};
    _mount_options($config);
    $config = { path => "/mnt/pve/$storeid", %$config, shared => 1 } if $create;
    return $class->SUPER::check_config($storeid, $config, $create, @rest);
}

# --- the storage ---

sub _status ($scfg, $mount = Botella::Mount->new($scfg->{path})) {
    my $status = $mount->status;
    my $expected = lc($scfg->{'volume-uuid'} // $status->{uuid});
    die "$scfg->{path} has volume $status->{uuid} instead of $expected: check the source\n"
        if $status->{uuid} ne $expected;
    return $status;
}

# Proxmox calls some methods without activating the storage; they must not reach the bare directory.
sub _mount ($scfg) {
    my $mount = Botella::Mount->new($scfg->{path});
    _status($scfg, $mount);
    return $mount;
}

# A failed mount is left alone: it rejoins by itself, unless an administrator has fenced the node.
sub activate_storage ($class, $storeid, $scfg, @rest) {
    my $mount = Botella::Mount->new($scfg->{path});
    my $is_new = $mount->mount(_source($scfg), '_netdev', 'rejoin', _mount_options($scfg));
    my $status = eval { _status($scfg, $mount) };
    if (!$status) {
        chomp(my $error = $@);
        $mount->unmount if $is_new;
        die "storage '$storeid': $error\n";
    }

    # `pvesm add` stores $scfg after this.
    ($scfg->{'volume-uuid'}) = $status->{uuid} =~ /\A([-0-9a-f]+)\z/;
    return $class->SUPER::activate_storage($storeid, $scfg, @rest);
}

sub deactivate_storage ($class, $storeid, $scfg, @) {
    return Botella::Mount->new($scfg->{path})->unmount;
}

sub status ($class, $storeid, $scfg, @) {
    my $space = _status($scfg)->{space} or return;
    my ($total, $available, $free) = $space->@{qw(total_bytes available_bytes free_bytes)};
    return ($total, $available, $total - $free, 1);
}

sub get_identity ($class, $scfg, @) { return _status($scfg)->{uuid} }

# --- disks ---

# The path from the volume's root.
sub _disk ($volname) {
    my ($name) = $volname =~ m{\A(\d+/$DISK_NAME)\z}a
        or die "'$volname' is not the name of a raw disk, such as 100/vm-100-disk-0.raw\n";
    return "images/$name";
}

sub _disk_path ($scfg, $volname) { return "$scfg->{path}/" . _disk($volname) }

sub _is_disk ($class, $volname) { return ($class->parse_volname($volname))[0] eq 'images' }

sub _is_extracted ($volname) { return $volname =~ m{\A\d+/$EXTRACTED_NAME\z}a }

# An empty list only if it does not exist: an I/O error must not pass for a missing disk.
sub _stat ($path) {
    my @stat = stat $path;
    die "cannot stat $path: $!\n" if !@stat && !$!{ENOENT};
    return @stat;
}

sub _names ($path, $pattern) {
    my $opened = opendir(my $dir, $path);
    return if !$opened && ($!{ENOENT} || $!{ENOTDIR});
    die "cannot list $path: $!\n" if !$opened;
    local $! = 0;    # the only sign that readdir has failed
    my @names = readdir $dir;
    die "cannot list $path: $!\n" if $!;
    return map { /\A($pattern)\z/ } sort @names;
}

# Returns the volume name and path of a disk that does not exist yet, and creates its directory.
sub _new_disk ($class, $storeid, $scfg, $vmid, $name) {
    $name ||= $class->find_free_diskname($storeid, $scfg, $vmid, 'raw', 1);
    my $path = _disk_path($scfg, "$vmid/$name");
    die "disk '$storeid:$vmid/$name' already exists\n" if _stat($path);
    make_path(dirname($path));
    return ("$vmid/$name", $path);
}

sub filesystem_path ($class, $scfg, $volname, $snapshot = undef, @) {
    my ($path, @owner_and_type) = $class->SUPER::filesystem_path($scfg, $volname);
    if (length $snapshot) {
        my $name = _snapshot_name($snapshot);
        $path = _disk_path($scfg, $volname) =~ s{(?=/[^/]+\z)}{/.snapshots/$name}r;
    }
    return wantarray ? ($path, @owner_and_type) : $path;
}

# In a read batch, the volume asks the LUN about each directory and file once, not in every path
# lookup.  The list has all changes that any node had made when this was called.
sub list_images ($class, $storeid, $scfg, $vmid = undef, $volids = undef, @) {
    my $root = _mount($scfg)->path;
    PVE::Tools::getxattr($root, 'trusted.botella.batch-begin');
    my $disks = eval { _list_disks($storeid, $scfg, $vmid, $volids) };
    chomp(my $error = $@);
    PVE::Tools::getxattr($root, 'trusted.botella.batch-end');
    return $disks // die "$error\n";
}

# Looks only at the disks that are asked for, as that briefly takes a disk's lock from its node.
sub _list_disks ($storeid, $scfg, $vmid, $volids) {
    my @disks;
    for my $owner (_names("$scfg->{path}/images", qr/\d+/a)) {
        next if !$volids && defined $vmid && $owner ne $vmid;
        for my $name (_names("$scfg->{path}/images/$owner", qr/$DISK_NAME|$EXTRACTED_NAME/)) {
            my %disk = (volid => "$storeid:$owner/$name", vmid => $owner);
            next if $volids && none { $_ eq $disk{volid} } @$volids;
            @disk{qw(size format used parent ctime)} = _size_info($scfg, "$owner/$name") or next;
            push @disks, \%disk;
        }
    }
    return \@disks;
}

sub _size_info ($scfg, $volname) {
    my $path =
        _is_extracted($volname) ? "$scfg->{path}/images/$volname" : _disk_path($scfg, $volname);
    my ($mode, $size, $ctime, $blocks) = (_stat($path))[2, 7, 10, 12];
    my ($format) = $volname =~ /(\w+)\z/;
    return $mode && S_ISREG($mode) ? ($size, $format, $blocks * 512, undef, $ctime) : ();
}

sub volume_size_info ($class, $scfg, $storeid, $volname, @rest) {
    return $class->SUPER::volume_size_info($scfg, $storeid, $volname, @rest)
        if !$class->_is_disk($volname) || _is_extracted($volname);
    _mount($scfg);
    my @info = _size_info($scfg, $volname);
    return wantarray ? @info : $info[0];
}

sub _set_size ($file, $size) {
    my ($bytes) = sprintf('%.0f', $size) =~ /\A(\d{1,18})\z/ or die "invalid size $size\n";
    truncate $file, $bytes or die "cannot set the disk's size to $bytes bytes: $!\n";
    return;
}

# Runs $code, and removes the new file $path if that fails.
sub _complete ($path, $code) {
    return if eval { $code->(); 1 };
    chomp(my $error = $@);
    unlink $path or warn "cannot remove the incomplete disk $path: $!\n";
    die "$error\n";
}

# To import an OVA, Proxmox unpacks each disk into images/VMID/tmp_PID_VMID, moves it over a new
# unnamed image of 1 MiB in the same format, copies that to the real disk, and frees it.  A vmdk is
# asked for only then; a qcow2 could also be meant as a guest's disk.
sub _is_extraction ($scfg, $vmid, $format, $name, $kib) {
    return 0 if length $name || $kib != 1024;
    return 1 if $format eq 'vmdk';
    return $format eq 'qcow2' && -d "$scfg->{path}/images/$vmid/tmp_${$}_$vmid";
}

sub alloc_image ($class, $storeid, $scfg, $vmid, $format, $name, $kib, @) {
    my $mount = _mount($scfg);
    return $class->SUPER::alloc_image($storeid, $scfg, $vmid, $format, $name, $kib)
        if _is_extraction($scfg, $vmid, $format, $name, $kib);

    # Proxmox asks any storage with a path for a qcow2 cloud-init drive, and uses the name it gets.
    $format = 'raw' if length $name && $name =~ s/\Avm-\d+-cloudinit[.]\K(?:qcow2|vmdk)\z/raw/a;
    die "storage '$storeid' has only raw disks, which are thin and have snapshots\n"
        if $format ne 'raw';
    my ($volname, $path) = $class->_new_disk($storeid, $scfg, $vmid, $name);
    sysopen my $file, $path, O_WRONLY | O_CREAT | O_EXCL, $DISK_MODE
        or die "cannot create $path: $!\n";
    _complete($path, sub { _set_size($file, $kib * 1024) });
    $mount->call('volume.sync');
    return $volname;
}

sub free_image ($class, $storeid, $scfg, $volname, @) {
    my $mount = _mount($scfg);
    my $path = $class->filesystem_path($scfg, $volname);
    $mount->assert_unused($path) if _stat($path);
    $class->SUPER::free_image($storeid, $scfg, $volname, 0, 'raw');    # templates have no chattr
    die "$path could not be removed\n" if _stat($path);
    $mount->call('volume.sync');
    return;
}

sub volume_resize ($class, $scfg, $storeid, $volname, $size, $running = 0, $snapshot = undef, @) {
    die "a snapshot cannot be resized\n" if length $snapshot;
    my $mount = _mount($scfg);
    my ($old) = _size_info($scfg, $volname) or die "disk '$storeid:$volname' does not exist\n";
    die "disk '$storeid:$volname' has $old bytes and cannot shrink\n" if $size < $old;
    _set_size(_disk_path($scfg, $volname), $size);
    $mount->call('volume.sync');
    return 1;
}

sub rename_volume ($class, $scfg, $storeid, $volname, $vmid = undef, $name = undef, @) {
    my $mount = _mount($scfg);
    my $from = _disk_path($scfg, $volname);
    my ($renamed, $to) = $class->_new_disk($storeid, $scfg, $vmid || dirname($volname), $name);
    rename $from, $to or die "cannot rename $from to $to: $!\n";
    $mount->call('volume.sync');
    return "$storeid:$renamed";
}

sub volume_has_feature ($class, $scfg, $feature, $storeid, $volname, @rest) {
    return $class->SUPER::volume_has_feature($scfg, $feature, $storeid, $volname, @rest)
        if !$class->_is_disk($volname);
    my ($snapshot, undef, $options) = @rest;
    return $feature eq 'copy' && !length $snapshot ? 1 : 0 if _is_extracted($volname);
    my $formats = $options->{valid_target_formats};
    return 0 if $feature eq 'clone' && $formats && none { $_ eq 'raw' } @$formats;
    my $kind = length $snapshot ? 'snapshot' : $volname =~ m{/base-} ? 'base' : 'disk';
    return (any { $_ eq $kind } @{ $FEATURES{$feature} // [] }) ? 1 : 0;
}

# --- templates and clones ---

sub create_base ($class, $storeid, $scfg, $volname, @) {
    my ($vmid, $suffix) = _disk($volname) =~ m{(\d+)/vm-(.*)}
        or die "'$volname' cannot become a template: its name must begin with vm-\n";
    my $mount = _mount($scfg);
    $mount->assert_unused(_disk_path($scfg, $volname));
    $class->rename_volume($scfg, $storeid, $volname, $vmid, "base-$suffix");
    my $base = "$vmid/base-$suffix";
    chmod $TEMPLATE_MODE, _disk_path($scfg, $base) or warn "cannot make '$base' read-only: $!\n";
    return $base;
}

# A clone does not need its origin, so it has an ordinary name.
sub clone_image ($class, $scfg, $storeid, $volname, $vmid, $snapshot = undef, @) {
    my $mount = _mount($scfg);
    my %origin = (path => _disk($volname));
    $origin{snapshot} = _snapshot_name($snapshot) if length $snapshot;
    my ($clone, $path) = $class->_new_disk($storeid, $scfg, $vmid, undef);
    $mount->call('snapshot.clone', %origin, to => _disk($clone));
    chmod $DISK_MODE, $path or warn "cannot make '$clone' writable: $!\n";
    return $clone;
}

# --- snapshots ---

sub _snapshot_name ($snapshot) {
    my ($name) = $snapshot =~ /\A(\w[-\w.]{0,62})\z/a
        or die "invalid snapshot name '$snapshot': use up to 63 letters, digits, '-' and '_'\n";
    return $name;
}

sub _snapshot_call ($scfg, $call, $volname, $snapshot) {
    _mount($scfg)->call($call, path => _disk($volname), snapshot => _snapshot_name($snapshot));
    return;
}

sub volume_snapshot ($class, $scfg, $storeid, $volname, $snapshot, @) {
    return _snapshot_call($scfg, 'snapshot.create', $volname, $snapshot);
}

sub volume_snapshot_info ($class, $scfg, $storeid, $volname, @) {
    my %info;
    for my $snapshot (_mount($scfg)->call('snapshot.list', path => _disk($volname))->@*) {
        $info{ $snapshot->{snapshot} } = {
            id => "$snapshot->{created_ns}",
            timestamp => int($snapshot->{created_ns} / 1e9),
            'virtual-size' => $snapshot->{files}[0]{size_bytes},
        };
    }
    return \%info;
}

# Proxmox asks this for every disk while the guest still runs.  Newer snapshots are no obstacle.
sub volume_rollback_is_possible ($class, $scfg, $storeid, $volname, $snapshot, @) {
    return 1 if $class->volume_snapshot_info($scfg, $storeid, $volname)->{$snapshot};
    die "disk '$storeid:$volname' has no snapshot '$snapshot'\n";
}

sub volume_snapshot_rollback ($class, $scfg, $storeid, $volname, $snapshot, @) {
    return _snapshot_call($scfg, 'snapshot.rollback', $volname, $snapshot);
}

# Succeeds if it is gone already, so that an interrupted `qm delsnapshot` can be repeated.
sub volume_snapshot_delete ($class, $scfg, $storeid, $volname, $snapshot, @) {
    return if !$class->volume_snapshot_info($scfg, $storeid, $volname)->{$snapshot};
    return _snapshot_call($scfg, 'snapshot.delete', $volname, $snapshot);
}

sub rename_snapshot (@) { die "snapshots on a Botella volume cannot be renamed\n" }

# --- export and import ---

sub _check_transfer ($format, @snapshot_arguments) {
    die "disks are transferred in the format raw+size, without snapshots\n"
        if $format ne 'raw+size' || any { $_ } @snapshot_arguments;
    return;
}

sub volume_export ($class, $scfg, $storeid, $stream, $volname, @rest) {
    _mount($scfg);
    return $class->SUPER::volume_export($scfg, $storeid, $stream, $volname, @rest)
        if !$class->_is_disk($volname);
    _check_transfer(@rest[0 .. 3]);
    return Botella::RawStream::send_file(_disk_path($scfg, $volname), $stream);
}

sub volume_import ($class, $scfg, $storeid, $stream, $volname, @rest) {
    my $mount = _mount($scfg);
    if (!$class->_is_disk($volname)) {
        my $volid = $class->SUPER::volume_import($scfg, $storeid, $stream, $volname, @rest);
        $mount->call('volume.sync');
        return $volid;
    }
    my ($format, undef, $base_snapshot, $with_snapshots, $may_rename) = @rest;
    _check_transfer($format, $base_snapshot, $with_snapshots);
    my (undef, $vmid, $name) = split m{/}, _disk($volname);
    undef $name if $may_rename && _stat(_disk_path($scfg, $volname));
    my $size = Botella::RawStream::receive_size($stream);
    my $new = $class->alloc_image($storeid, $scfg, $vmid, 'raw', $name, ($size + 1023) >> 10);
    my $path = _disk_path($scfg, $new);
    _complete($path, sub { Botella::RawStream::receive_data($stream, $size, $path) });
    return "$storeid:$new";
}

1;
