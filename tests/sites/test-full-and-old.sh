#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Snapshots, backups, moves and the second site, when volumes are full and disks are old.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
source "$srcdir/tests/rig/sites.sh"
need perl fallocate
two_sites

# small_volume HOST LABEL SIZE [OPTION...]: in memory, where a sparse file can have any size.
small_volume() {
    ln -s "memory/$2.lun" "$2.lun"
    volume "$2" "$1" --size "${@:3}"
}
# guest_on VOLUME NAME SIZE: sets 'disk'.
guest_on() {
    expect 0 "" a create "$2" memory=32M --disk "$3" --volume "$1"
    disk=a/$1/vms/$2/disk0.img
}
fill_up() {
    ! fallocate -l 1G "$1/filler" 2>/dev/null || fail "$1 is not full"
    ! dd if=/dev/zero of="$1/filler" bs=1M seek=1024 count=16 status=none 2>/dev/null ||
        fail "$1 still has room"
}
available_mib() { echo $(($(stat -f -c '%a * %S' "$1") >> 20)); }
has_mib() { (($(available_mib "$1") >= $2)); }
# stripes FILE STEP_KIB END_MIB: writes 4 KiB at each step.
stripes() {
    perl -e 'open my $f, "+<", $ARGV[0] or die $!;
        for (my $at = 0; $at < $ARGV[2] << 20; $at += $ARGV[1] << 10) {
            sysseek $f, $at, 0; syswrite $f, pack("Q x4088", $at + 1) or die $! }' "$@"
}
# many VOLUME GUEST COUNT [cycle]: takes snapshots; in a cycle, each is looked at and deleted.
many() {
    perl -MIO::Socket::UNIX -e 'my ($volume, $guest, $count, $cycle) = @ARGV;
        my $socket = IO::Socket::UNIX->new("a/run/botella/volume-$volume.sock") or die $!;
        sub call { print $socket qq({"id":1,"call":"snapshot.$_[0]",),
                       qq("args":{"guest":"$guest","snapshot":"n$_[1]"}}\n);
                   my $answer = <$socket>; die $answer if $answer =~ /"error"/ }
        for my $n (1 .. $count) {
            call("create", $n);
            $cycle or next;
            stat "a/$volume/vms/$guest/.snapshots/n$n/disk0.img" or die "n$n: $!";
            call("delete", $n) }' "$@"
}
mkdir memory
mount -t tmpfs -o size=2G none memory

echo "a rollback without room changes nothing, and says what it needs"
small_volume a tight 256M
guest_on tight back 160M
scribble "$disk" 0 $((130 << 10))
cp "$disk" then.img
expect 0 "" a snapshot create back first
fallocate -p -l 120M "$disk"
cp "$disk" now.img
expect 0 "" a snapshot create back second
expect 1 "needs 121 MiB on volume tight" a rollback back first --dry-run
expect 1 "needs 121 MiB on volume tight" a rollback back first --yes
same_file "$disk" now.img
expect 0 "" a clone back saved --snapshot first
same_file a/tight/vms/saved/disk0.img then.img
expect 0 "" a snapshot delete back second
expect 0 "" a rollback back first --yes # the newest snapshot needs no room
same_file "$disk" then.img

echo "a full volume still stores definitions, and lets a guest move away"
guest_on tight small 4M
scribble "$disk" 0 4096
cp "$disk" small.img
fill_up a/tight
expect 0 "" a snapshot create small full --json
result_is .definition true
expect 0 "" a set small memory=64M
expect 0 "" a rollback small full --yes
check grep -i '^memory *= *32M' a/tight/vms/small/guest.conf
expect 0 "" a move small fast
same_file a/fast/vms/small/disk0.img small.img
expect 0 "" a delete small --all --yes

echo "a cycle that does not fit gives its space back"
small_volume b brim 256M
b site invite east --volume brim 2>/dev/null | a site pair west >/dev/null
wait_until is_connected a
wait_until is_connected b
for name in quiet busy; do
    guest_on fast $name 300M
    scribble "$disk" 0 4096
    cp "$disk" $name.img
    wait_until a site protect west $name --rpo 24h
    wait_until a site sync west $name
done
before=$(available_mib b/brim)
stripes "$disk" 64 280
fallocate -p -l 1M "$disk"
expect 1 "volume brim: No space left" a site sync west busy
expect 0 "" a site unprotect west busy
wait_until has_mib b/brim $((before - 2))
scribble a/fast/vms/quiet/disk0.img 8192 64
cp a/fast/vms/quiet/disk0.img quiet.img
expect 0 "" a site sync west quiet

echo "a full site fails over"
fill_up b/brim
expect 0 "" b site failover east --all --force --yes
for name in quiet busy; do same_file b/brim/vms/$name/disk0.img $name.img; done

echo "a snapshot's number can exceed what a node ID has room for"
small_volume a vast 512P --cluster 256K
guest_on vast old 16M
scribble "$disk" 0 1024
many vast old 1100 cycle
scribble "$disk" 0 64
expect 0 "" a snapshot create old last
same_file a/vast/vms/old/.snapshots/last/disk0.img "$disk"
mkdir target
expect 0 "" a backup run old --to "$dir/target"

echo "the kernel does not keep the nodes of deleted snapshots"
read -r before _ </proc/sys/fs/inode-nr
mount -i -o remount a/vast # drops what is cached of this mount
read -r after _ </proc/sys/fs/inode-nr
((before - after < 1000)) || fail "$((before - after)) inodes were kept"

echo "a list of snapshots can exceed one message"
guest_on fast wide 1M
keys=()
for n in {1..59}; do
    truncate -s 1M "a/fast/vms/wide/disk$n.img"
    keys+=("disk.$n.file=disk$n.img")
done
expect 0 "" a set wide "${keys[@]}"
many fast wide 400
expect 0 "" a snapshot delete wide n1
expect 0 "" a snapshot ls wide --json
result_is length 399

echo "pruned points leave no index"
guest_on fast indexed 3G
stripes "$disk" 2048 2048
mkdir indexes
for n in {1..12}; do
    scribble "$disk" $(((2 << 20) + n * 64)) 1
    expect 0 "" a backup run indexed --to "$dir/indexes" --keep 2
    kib[n]=$(find indexes -name '*.pack' -printf '%s\n' | jq -s 'add / 1024 | floor')
done
((kib[12] * 10 < kib[3] * 13)) || fail "the packs have grown from ${kib[3]} to ${kib[12]} KiB"
restores_as indexed "$disk" --from "$dir/indexes"
