#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Device changes and moves on one host, with a QEMU that has no operating system.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/devices/common.sh"
cluster bottle a
volume one a --size 1G
volume two a --size 1G
one=$dir/a/one two=$dir/a/two
web=$one/vms/web
pending() { shown '[.pending[].key] | join(" ")'; }
expect 0 "" a create web --volume one memory=64M memory.max=1G cpu.max=2 --disk 1G
expect 0 "" a cdrom eject web
expect 0 "" a set web cdrom.0.file=
echo "# kept" >>"$web/guest.conf"
head -c 300K /dev/urandom >"$dir/data"
dd if="$dir/data" of="$web/disk0.img" bs=1M seek=500 conv=notrunc status=none
head -c 6K /dev/urandom | tee "$web/a.iso" >"$web/b.iso"
uuid=$(shown .uuid)
# has_data FILE: it is the first disk, and still thin.
has_data() {
    cmp -n 300K -i 500M:0 "$1" "$dir/data" || fail "$1 has other data"
    (($(stat -c %b "$1") < 8192)) || fail "$1 is no longer thin"
}

echo "# bad input changes nothing"
cp "$web/guest.conf" "$dir/before"
expect 2 "is not a size" a disk add web 1000
expect 2 "give a SIZE" a disk add web
expect 2 "disk.1.bus" a disk add web 1M --bus floppy
expect 2 "disk.1.file" a disk add web 1M --file ../out.img
expect 2 "single line" a disk add web 1M --serial $'x\nmemory = 1T'
expect 1 "exists; to attach it" a disk add web 1M --file a.iso
expect 1 "disk.0 is in use" a disk add web 1M --number 0
expect 3 "cannot shrink" a disk grow web 0 1M
expect 1 "has no disk.7" a disk grow web disk.7 2G
expect 2 "not a number" a disk remove web sda
expect 3 "on volume one already" a disk move web 0 one
expect 3 "on volume one already" a move web one
expect 1 "three is not mounted" a move web three
expect 1 "No such file" a cdrom insert web none.iso
expect 1 "no image with an empty name" a cdrom insert web ""
expect 1 "has no cdrom.0" a cdrom eject web
expect 2 "nic.0.mac" a nic add web br0 --mac 1:2
expect 2 "network is empty" a nic add web ""
expect 2 "memory" a resize web --memory much
expect 1 "there is no guest" a resize nobody --cpus 2
expect 0 "would move the guest" a move web two --dry-run
expect 0 "and delete" a disk remove web 0 --delete --dry-run
expect 0 "" a snapshot create web before
expect 0 "with its snapshots" a disk move web 0 two --dry-run
expect 3 "has snapshots" a disk remove web 0 --delete
expect 0 "" a snapshot delete web before
fallocate -l 600M "$web/big"
fallocate -l $(($(stat -f -c '%a * %S' "$two") - (4 << 20))) "$two/big"
expect 0 "would move" a move web two --dry-run # unwritten space is not copied
dd if=/dev/urandom of="$web/big" bs=1M count=8 conv=notrunc,fsync status=none
expect 3 "are needed" a move web two
rm "$web/big" "$two/big"
cmp "$web/guest.conf" "$dir/before" || fail "guest.conf has changed"

echo "# a stopped guest"
applies saved a disk add web 8M
applies saved a disk grow web 1 +8M
is "$(shown '.disks[1].size_bytes')" 16777216
applies saved a disk remove web 1
# A new disk never gets the name of a detached image, whichever volume that is on.
applies saved a disk add web 1M --on two
is "$(shown '.disks[1].file')" disk1-2.img
applies saved a disk remove web 1
applies saved a disk add web 1M
is "$(shown '.disks[1].file')" disk1-3.img
applies saved a disk remove web 1 --delete
rm "$two/disks/$uuid/disk1-2.img"
applies saved a disk add web --file disk1.img
applies saved a disk remove web 1 --delete
[[ ! -e $web/disk1.img ]] || fail "the file is still there"
applies saved a cdrom insert web a.iso
applies saved a disk move web 0 two
has_data "$two/disks/$uuid/disk0.img"
[[ ! -e $web/disk0.img ]] || fail "the original is still there"
applies saved a move web two
has_data "$two/vms/web/disk0.img"
is "$(find "$one" "$two/disks" -type f ! -path '*/.cluster/*')" ""
applies saved a move web one
grep -q "# kept" "$web/guest.conf" || fail "the comment is lost"

echo "# a running guest"
expect 0 "" a start web
pid=$(shown .process.pid)
# A switchover of an earlier release has created disks/ like this.
close_disks() { chown 0:0 "$two/disks" && chmod 700 "$two/disks"; }
close_disks
applies live a disk add web 8M --on two
applies live a disk add web 8M --bus scsi
applies live a disk grow web 0 2G
applies live a cdrom insert web b.iso
applies live a nic add web br0
applies live a nic set web 0 --network br1 --link down
is "$(ip -j link show "$(shown '.nics[0].interface')" | jq -r '.[0].master')" br1
applies live a resize web --memory 192M --cpus 2
applies live a disk remove web 2 --delete
expect 1 "there is no bridge" a nic add web none
is "$(shown '[(.disks, .nics | length), .memory_bytes, .cpus]')" "[2,1,201326592,2]"
is "$(pending)" ""

echo "# moves, and their cancel"
task=$(a disk move web 0 two --bandwidth 64K --no-wait --json | jq -r .task)
expect 3 "a move is in progress" a disk grow web 0 3G
expect 0 "was cancelled" a task cancel "$task"
is "$(find "$two" -type f ! -path '*/.cluster/*')" "$two/disks/$uuid/disk1.img"
close_disks
applies live a disk move web 0 two
is "$(stat -c %a "$two/disks")" 710
has_data "$two/disks/$uuid/disk0.img"
applies live a disk move web 0 one
applies live a move web two
has_data "$two/vms/web/disk0.img"
is "$(find "$one" "$two/disks" -type f ! -path '*/.cluster/*')" ""
is "$(shown '[.state, .process.pid, .volume]')" "[\"running\",$pid,\"$two\"]"
! rm "$two/vms/web/disk0.img" 2>/dev/null || fail "the disk is not protected"
applies live a cdrom eject web

echo "# what must wait is pending, until the next start"
applies pending a disk add web 8M --bus sata
applies pending a resize web --memory 128M
applies pending a nic remove web 0 --timeout 0
expect 0 "" a set web rng=no
is "$(shown '[.pending[].key] | sort | join(" ")')" "disk.2 memory nic.0 rng"
expect 0 "" a stop web
expect 0 "" a start web
is "$(pending)" ""
is "$(shown '[(.disks, .nics | length), .memory_bytes]')" "[3,0,134217728]"

echo "# a stop during a move undoes it"
task=$(a move web one --bandwidth 64K --no-wait --json | jq -r .task)
expect 0 "" a stop web
expect 3 "it has stopped" a task wait "$task"
is "$(find "$one" -type f ! -path '*/.cluster/*')" ""
has_data "$two/vms/web/disk0.img"

echo "# a stop completes a change that is already in guest.conf"
applies saved a nic add web br0
for device in nic.0 disk.1; do
    expect 0 "" a start web
    a "${device%.*}" remove web $device --timeout 60 --json >"$dir/removal" &
    while grep -q "^$device" "$two/vms/web/guest.conf" && kill -0 $!; do sleep 0.1; done
    expect 0 "" a stop web
    wait $! || fail "$device is gone, but its removal has failed"
    is "$(jq -r .applied "$dir/removal")" saved
done

# guest.conf names a disk's volume by its label; an empty one would mean the guest's own.
truncate -s 1G "$dir/bare.lun"
"$builddir/mkfs.botella" -q "$dir/bare.lun"
mount_lun a bare
knows_bare() { grep -q "has no label" <(a disk add web 1M --on "$dir/a/bare" 2>&1); }
wait_until knows_bare
expect 3 "has no label" a disk move web 0 "$dir/a/bare"
