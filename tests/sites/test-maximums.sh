#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The rows of docs/reference/maximums.md: at the limit, and beyond it.  CASES chooses some.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
source "$srcdir/tests/rig/sites.sh"
need perl
two_sites
pair_sites
mkdir memory target
mount -t tmpfs -o size=3G none memory # where a sparse file can have any size

# format LABEL SIZE [OPTION...]
format() {
    ln -sf "memory/$1.lun" "$1.lun"
    volume "$1" --size "${@:2}"
}
# set_up LABEL SIZE DISK [OPTION...]: a volume with a guest of the same name; sets 'disk'.
set_up() {
    format "$1" "$2" "${@:4}"
    mount_volume a "$1"
    expect 0 "" a create "$1" memory=32M --disk "$3" --volume "$1"
    disk=a/$1/vms/$1/disk0.img
}
unmount() {
    unmount_volume a "$1"
    expect 0 "" "$builddir/fsck.botella" "$1.lun"
}
replicate() {
    wait_until a site protect west "$1" --rpo 24h
    wait_until a site sync west "$1"
}
same_end() { same_file <(tail -c 1M "$1") <(tail -c 1M "$2"); }
folders() { seq -f "$1" "$2" | xargs mkdir; }

case_volume_size() {
    expect 1 "at most 1 EiB" format over $(((1 << 60) + (1 << 20)))
    set_up vast 256T 16M
    scribble "$disk" 0 1024
    expect 0 "" a snapshot create vast first
    exec {held}<a/vast/vms/vast/.snapshots/first/disk0.img
    truncate -s 16P memory/vast.lun
    expect 0 "" a volume grow vast
    (($(stat -f -c '%b * %S' a/vast) > 15 << 50)) || fail "it has not grown"
    same_file - "$disk" <&"$held"
    exec {held}<&-
    expect 0 "" a backup run vast --to "$dir/target"
    truncate -s 1025P memory/vast.lun
    expect 3 "at most 1 EiB" a volume grow vast
    unmount vast
    set_up utmost 1E 16M --cluster 256K
    scribble "$disk" 0 1024
    expect 0 "" a backup run utmost --to "$dir/target"
    restores_as utmost "$disk" --from "$dir/target" --volume fast
    unmount utmost
}

case_disk_size() {
    local size
    set_up large 256T 1T
    for size in 62 1024; do
        expect 0 "" a disk grow large 0 ${size}T
        scribble "$disk" $(((size << 30) - 512)) 512
        expect 0 "" a snapshot create large s$size
        scribble "$disk" $(((size << 30) - 4)) 4
        expect 0 "" a rollback large s$size --yes
        same_end "$disk" a/large/vms/large/.snapshots/s$size/disk0.img
        expect 0 "" a backup run large --to "$dir/target"
        expect 0 "" a restore large --as back$size --from "$dir/target"
        same_end "$disk" a/large/vms/back$size/disk0.img
        replicate large
        same_end "$disk" "$(newest b large)"
    done
    expect 0 "" a start large
    expect 0 "" a stop large
    expect 2 "at most 1 PiB" a disk grow large 0 +4K
    expect 2 "at most 1 PiB" a disk add large 1025T
    expect 2 "at most 1 PiB" a create larger memory=32M --disk 1025T --volume large
}

case_disks() {
    local n keys=()
    set_up wide 1G 1M
    for n in {1..59}; do
        scribble "a/wide/vms/wide/disk$n.img" 0 64
        keys+=("disk.$n.file=disk$n.img")
    done
    expect 0 "" a set wide "${keys[@]}"
    expect 0 "" a start wide
    expect 0 "" a backup run wide --to "$dir/target"
    expect 0 "" a stop wide
    replicate wide
    same_file a/wide/vms/wide/disk59.img "$(newest b wide disk59.img)"
    expect 3 "60 disks, the limit" a disk add wide 1M
}

case_snapshots_at_once() {
    set_up many 256T 1M
    scribble "$disk" 0 64
    perl -MIO::Socket::UNIX -e '
        my $socket = IO::Socket::UNIX->new("a/run/botella/volume-many.sock") or die $!;
        for my $n (1 .. 4095) {
            print $socket qq({"id":1,"call":"snapshot.create",),
                qq("args":{"guest":"many","snapshot":"n$n"}}\n);
            my $answer = <$socket>; die $answer if $answer =~ /"error"/;
            stat "a/many/vms/many/.snapshots/n$n/disk0.img" or die "n$n: $!" }'
    expect 0 "" a snapshot create many last
    expect 3 "at most 4096 snapshots" a snapshot create many more
    expect 0 "" a snapshot ls many --json
    result_is length 4096
    expect 0 "" a backup run many --to "$dir/target"
    replicate many
    expect 0 "" a rollback many n1 --yes
    expect 0 "" a snapshot delete many n1
}

# preset NUMBER [FEATURE]: of the next snapshot of the guest "old".
preset() {
    local inode
    inode=$(stat -c %i "$disk")
    unmount old
    "$builddir/tests/vmfs/exercise" epoch old.lun "$inode" "$1"
    [[ -z ${2-} ]] || expect 0 "is enabled" "$builddir/fsck.botella" -p --enable "$2" old.lun
    mount_volume a old
}
cycles() {
    scribble "$disk" 0 1024
    for _ in 1 2; do
        replicate old
        same_file "$disk" "$(newest b old)"
        scribble "$disk" $((RANDOM % 256 * 4)) 4
        expect 0 "" a backup run old --to "$dir/target"
    done
    restores_as old "$disk" --from "$dir/target" --volume fast
}
# At an objective of 5 s, a cycle starts every 2.5 s.
case_snapshots_in_a_lifetime() {
    set_up old 256T 4M --disable wide-epochs
    preset 65534
    cycles
    preset $((3653 * 34560)) wide-epochs
    cycles
    preset $(((1 << 32) - 2))
    expect 0 "" a snapshot create old last
    same_file "$disk" a/old/vms/old/.snapshots/last/disk0.img
    expect 1 "maximum of 4294967294 snapshots" a snapshot create old more
    expect 0 "" a snapshot delete old last
    expect 0 "" a move old fast
    expect 0 "" a snapshot create old more
}

lists() { a list --json | jq -e "map(select(.name | startswith(\"crowd\"))) | length == $1"; }
case_guests() {
    set_up crowd 4G 1M
    perl -e 'for my $n (1 .. 4094) {
        mkdir "a/crowd/vms/crowd$n" and open my $f, ">", "a/crowd/vms/crowd$n/guest.conf" or die $!;
        printf $f "name = crowd$n\nuuid = 00000000-0000-4000-8000-%012d\nmemory = 32M\n", $n }'
    expect 0 "" a create crowded memory=32M --volume crowd
    wait_until lists 4096
    expect 3 "at most 4096 guests" a create more memory=32M --volume crowd
    expect 3 "at most 4096 guests" a clone crowd more
    unmount crowd
}

case_replicas() {
    local pattern=b/far/.replicas/east/00000000-0000-4000-8000-%012g count
    new_guest first 1M
    new_guest last 1M
    new_guest more 1M
    replicate first
    count=$((8191 + 2 - $(stat -c %h b/far/.replicas/east)))
    folders $pattern $count
    replicate last
    wait_until a site protect west more --rpo 24h
    expect 3 "at most 8192 replicas" a site sync west more
    seq -f $pattern $count | xargs rmdir
    replicate more
}

take_slot() {
    mkdir -p "slots/$1"
    "$builddir/mount.botella" "$dir/shared.lun" "slots/$1" -o \
        "host=h$1,hostid=$(</proc/sys/kernel/random/uuid),zone=dmz,run-dir=$dir/run$1"
}
case_hosts() {
    local n
    format shared 256T --slots 64 --profile safe
    for n in {1..64}; do take_slot "$n"; done
    echo last >slots/64/file
    same_file slots/64/file slots/1/file
    expect 32 "in use" take_slot 65
    umount slots/{1..64}
}

cached_inodes() { cut -f 1 /proc/sys/fs/inode-nr; }
case_cached_files() {
    local before
    format files 8G
    mount_volume a files
    seq -f a/files/%g 140000 | xargs touch
    before=$(cached_inodes)
    mount -i -o remount a/files # drops what is still cached of this mount
    ((before - $(cached_inodes) < 70000)) || fail "the kernel has kept all inodes"
    unmount files
    rm memory/files.lun
}

run_cases volume_size disk_size disks snapshots_at_once snapshots_in_a_lifetime replicas \
    hosts cached_files guests
