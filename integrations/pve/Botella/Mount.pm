# SPDX-License-Identifier: GPL-2.0-or-later
# A Botella volume on this node: mounts it, and calls its daemon (docs/reference/volume-calls.md).
package Botella::Mount;

use v5.36;

use Cwd qw(realpath);
use Fcntl qw(LOCK_EX);
use File::Basename qw(basename dirname);
use File::Path qw(make_path);
use IO::File;
use IO::Select;
use IO::Socket::UNIX;
use JSON::PP qw(decode_json encode_json);
use POSIX ();
use Socket qw(MSG_NOSIGNAL);

my $RUN_DIR = '/run/botella';
my $STATUS_SECONDS = 5;
my $COMMAND_SECONDS = 50;    # Proxmox holds its cluster locks for 60

# Returns the output.  mount.botella outlives its caller, so it must not inherit the sockets and
# locks that Proxmox's daemons keep open across exec.
sub _run (@command) {
    my $output = IO::File->new_tmpfile or die "cannot create a temporary file: $!\n";
    my $pid = fork // die "cannot run $command[0]: $!\n";
    if (!$pid) {
        local $ENV{PATH} = '/usr/sbin:/usr/bin:/sbin:/bin';
        POSIX::dup2(fileno $output, $_) for 1, 2;
        POSIX::close($_) for grep { $_ > 2 } map { /(\d+)\z/ } glob '/proc/self/fd/*';
        eval { exec 'timeout', '--verbose', $COMMAND_SECONDS, @command } or print {*STDERR} $@;
        POSIX::_exit(127);
    }
    my $failed = waitpid($pid, 0) != $pid || $?;
    $output->seek(0, 0);
    my $text = join('', $output->getlines) =~ s/\s+\z//r;
    die "$command[0] failed: $text\n" if $failed;
    return $text;
}

# Returns the reply, with 'result' or 'error'.  Without $seconds it waits as long as that takes.
sub _request ($path, $call, $args, $seconds = undef) {
    my $socket = IO::Socket::UNIX->new(Peer => $path, Timeout => $STATUS_SECONDS)
        or die "cannot connect to $path: $!\n";
    send $socket, encode_json({ id => 1, call => $call, args => $args }) . "\n", MSG_NOSIGNAL;
    die "mount.botella does not answer on $path\n"
        if $seconds && !IO::Select->new($socket)->can_read($seconds);
    local $/ = "\n";
    while (my $line = <$socket>) {
        my $reply = decode_json($line);
        return $reply if exists $reply->{result} || $reply->{error};
    }
    die "mount.botella ended during $call, which may or may not have taken effect\n";
}

# Does not access the mount, which may be dead or suspended.
sub new ($class, $path) {
    my $parent = realpath(dirname($path)) // dirname($path);
    my ($canonical) = ("$parent/" . basename($path)) =~ m{\A/*(/.*)\z}s;
    return bless { path => $canonical }, $class;
}

sub path ($self) { return $self->{path} }

sub is_mounted ($self) {
    my $mounts = IO::File->new('/proc/self/mounts', 'r') or die "/proc/self/mounts: $!\n";
    local $/ = "\n";
    my ($top) = reverse grep { $_->[1] eq $self->{path} } map { [split] } $mounts->getlines;
    die "another filesystem ($top->[2]) is mounted on $self->{path}\n"
        if $top && $top->[2] ne 'fuse.botella';
    return !!$top;
}

# Returns false if it was mounted already.
sub mount ($self, $source, @options) {
    return 0 if $self->is_mounted;
    make_path($RUN_DIR);
    my $lock_path = "$RUN_DIR/pve" . ($self->{path} =~ tr{/}{-}r) . '.lock';
    my $lock = IO::File->new($lock_path, 'a') or die "cannot open $lock_path: $!\n";
    flock $lock, LOCK_EX or die "cannot lock $lock_path: $!\n";
    return 0 if $self->is_mounted;
    die "$self->{path} is a symbolic link: use the directory itself\n" if -l $self->{path};
    make_path($self->{path});
    $self->{path} = ref($self)->new($self->{path})->{path};
    _run(qw(mount -t botella -o), join(',', @options), '--', $source, $self->{path});
    return 1;
}

sub unmount ($self) {
    _run('umount', $self->{path}) if $self->is_mounted;
    return;
}

# Finds the daemon and returns its volume.status.  Dies unless the volume is usable.
sub status ($self) {
    my $path = $self->{path};
    die "$path is not mounted\n" if !$self->is_mounted;
    my $likely = "$RUN_DIR/volume-" . basename($path) . '.sock';
    my @others = grep { $_ ne $likely } map { /\A(.*)\z/s } glob "$RUN_DIR/volume-*.sock";
    for my $socket ($likely, @others) {
        my $status = eval { _request($socket, 'volume.status', {}, $STATUS_SECONDS)->{result} };
        next if !$status || $status->{mount_point} ne $path;
        die "$path has failed: $status->{lost}{why}\n" if $status->{lost};
        die "$path is suspended: all paths to its LUN are down\n" if $status->{suspended};
        $self->{socket} = $socket;
        return $status;
    }
    die "$path has failed: mount.botella does not answer. See `journalctl -t mount.botella`; "
        . "if it does not rejoin automatically, run `umount -l $path`\n";
}

# The arguments 'path' and 'to' are relative to the volume.
sub call ($self, $call, %args) {
    $self->status if !$self->{socket};
    my $reply = _request($self->{socket}, $call, { map { $_ => "$args{$_}" } keys %args });
    die "$reply->{error}{message}\n" if $reply->{error};
    return $reply->{result};
}

# Dies if a process on any node writes to the file, or if that cannot be established.
sub assert_unused ($self, $file) {
    my $node = _run(qw(getfattr --absolute-names --only-values -n trusted.botella.used-by), $file);
    die "$file is in use on node $node: stop the guest or program that has it open\n"
        if length $node;
    return;
}

1;
