#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A sector changes on a LUN although nothing wrote it.  However a cycle comes to read it, the
# replica keeps its own copy and its last point from before, until an administrator accepts the
# guest's data.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
two_sites
pair_sites
expect 0 "" a volume scrub fast --every 0 # or botellad would repair what a checksum shows

folder=a/fast/vms/web
disk=$folder/disk0.img

# spoil LUN OFFSET [FILE]: zeroes the sector of the LUN that holds this part of good.img, or FILE.
spoil() {
    python3 - "$1" "$2" "${3:-good.img}" <<'PYTHON'
import mmap, os, sys
lun, offset = os.open(sys.argv[1], os.O_RDWR), int(sys.argv[2])
with open(sys.argv[3], "rb") as good:
    sector = os.pread(good.fileno(), 512, offset)
view, end = mmap.mmap(lun, 0), 0
while True:
    begin = os.lseek(lun, end, os.SEEK_DATA)
    end = os.lseek(lun, begin, os.SEEK_HOLE)
    at = view.find(sector, begin, end)
    if at >= 0:
        break
os.pwrite(lun, bytes(512), at)
os.fsync(lun)
PYTHON
}
# writes KIB COUNT: to the disk, and to good.img.
writes() {
    scribble good.img "$1" "$2"
    dd if=good.img of=$disk bs=1K skip="$1" seek="$1" count="$2" conv=notrunc,fsync status=none
}
# copy_sector FILE OFFSET: into the disk.
copy_sector() {
    dd if="$1" of=$disk bs=512 skip=$(($2 / 512)) seek=$(($2 / 512)) count=1 conv=notrunc,fsync \
        status=none
}
cycle() { expect 0 "" a site sync west web --json "$@"; }
pinned() { get '[.replicas[0].points[] | select(.pinned).point]' b site replicas east web; }
is_clean() {
    result_is '.warnings' null
    same_file "$(newest b web)" $disk
    [[ ! -e $folder/.snapshot-.changed ]] || fail "the guest has a finding"
    [[ $(pinned) == '[]' ]] || fail "a point is pinned: $(pinned)"
}
# finds OFFSET: the last cycle has found that sector, and no other.
finds() {
    result ".warnings[0] | test(\"disk0.img.* 512 bytes at offset $1,.*cannot tell\")"
    wait_until alarm_says a \
        "disk0.img differs from its checksums or copies within 512 bytes at offset $1,"
}
# accepts [BYTES]: the next cycle sends one block, or so much data, and the sites agree again.
accepts() {
    expect 0 "" a backup accept web
    wait_until no_alarm a guest.data_changed
    cycle
    result_is '[.idle, .changed_bytes]' "[false,${1:-65536}]"
    is_clean
    cp $disk good.img
    cycle
    result_is .idle true
}

new_guest web 16M
cp $disk good.img
writes 1024 8192
cycle

echo "# writes are no finding: parts of a sector, the same bytes again, a hole, growth"
writes 1025 1
printf text | dd of=$disk bs=1 seek=2000001 conv=notrunc,fsync status=none
dd if=good.img of=$disk bs=64K skip=40 seek=40 count=1 conv=notrunc,fsync status=none
fallocate --punch-hole --offset 1536K --length 68K $disk
truncate --size +1000 $disk
cycle
is_clean
truncate --size +3096 $disk
cp $disk good.img
writes 16384 4
cycle --compare
is_clean

echo "# a comparison"
writes 1024 4
cycle
before=$(field .point)
at=$(((7 << 20) + 1536))
spoil fast.lun $at
cycle --compare
same_file "$(newest b web)" good.img
finds $at

echo "# the point from before stays, and it is the only one that is pinned"
for _ in {1..5}; do
    writes 1024 4
    cycle
done
result_is '.warnings | length' 1
[[ $(pinned) == "[\"$before\"]" ]] || fail "$before should be pinned, not $(pinned)"
same_file "$(newest b web)" good.img
accepts

echo "# a write to the same block"
at=$(((6 << 20) + 512))
spoil fast.lun $at
writes $((6 * 1024 + 32)) 4
cycle
same_file "$(newest b web)" good.img
finds $at
accepts

echo "# the guest is repaired from its replica"
at=$(((6 << 20) + (128 << 10)))
spoil fast.lun $at
cycle --compare
finds $at
copy_sector "$(newest b web)" $at
same_file $disk good.img
accepts 0

echo "# a block that only the replica has changed"
at=$((5 << 20))
scribble "$(replica b web)/disk0.img" $((at >> 10)) 64
spoil fast.lun $at
writes 1024 4
cycle
same_file "$(newest b web)" good.img
finds $at
accepts

echo "# a block that is now all zeros"
at=$((12 << 20))
head -c 512 /dev/urandom | dd of=good.img bs=512 seek=$((at / 512)) conv=notrunc status=none
copy_sector good.img $at
cycle
spoil fast.lun $at
cycle --compare
same_file "$(newest b web)" good.img
finds $at
accepts 0

echo "# the replica's LUN is the bad one: accepting repairs it"
at=$(((4 << 20) + 65024))
spoil far.lun $at
cycle --compare
finds $at
same_file $disk good.img
accepts

echo "# a backup finds it, and an idle cycle pins the newest point"
mkdir nas
expect 0 "" a backup run web --to "$dir/nas"
spoil fast.lun $(((3 << 20) + (256 << 10)))
expect 0 "" a backup run web --to "$dir/nas" --full
cycle
result '.idle and (.warnings | length == 1)'
is "$(pinned)" "[\"$(field .point)\"]" "pinned points"
accepts

echo "# a guest in doubt is not replicated over its replica"
cp good.img replicated.img
echo '{"cause": "revert"}' >$folder/.snapshot-.doubt
writes 1024 4
expect 3 "botella accept web" a site sync west web
same_file "$(newest b web)" replicated.img
expect 0 "no longer in doubt" a accept web
cycle
is_clean

echo "# a group"
new_guest db 4M tags=shop
expect 0 "" a set web tags=shop
expect 0 "" a site protect west --tag shop --group --rpo 24h
wait_until holds '[.guests[].state] == ["ok", "ok"]' a site status
at=$((3 << 20))
spoil fast.lun $at
expect 0 "" a site sync west db --compare --json
same_file "$(newest b web)" good.img
finds $at
accepts

echo "# with the scrub's checksums, the replica repairs the guest"
expect 0 "" a volume scrub fast --rate 1000 --every 7d
spoil fast.lun $((4 << 20))
expect 1 "64 KiB of damaged guest data" a volume scrub fast --rate 1000
wait_until holds 'any(.events[]; .copy == "the replica at site west")' a events
wait_until no_alarm a guest.data_changed
same_file $disk good.img
expect 0 "" a volume scrub fast --every 0 --metadata-only

echo "# a first replica is not made of data that fails its checksum"
new_guest late 4M
scribble a/fast/vms/late/disk0.img 0 1024
expect 0 "" a volume scrub fast --rate 1000
spoil fast.lun 4096 a/fast/vms/late/disk0.img
expect 0 "" a site protect west late --rpo 24h
wait_until alarm_says a "guest late: disk0.img differs"
expect 1 "silent data corruption at offset 0" a site sync west late
expect 0 "" a backup accept late
wait_until a site sync west late

echo "# nor does a later cycle send such data"
scribble a/fast/vms/late/disk0.img 2048 64
expect 0 "" a volume scrub fast --rate 1000
spoil fast.lun $((2 << 20)) a/fast/vms/late/disk0.img
expect 1 "silent data corruption at offset $((2 << 20))" a site sync west late
expect 0 "" a backup accept late

echo "# a guest that is restored from an older backup leaves its newer replica a lasting point"
kept_points() {
    get '.replicas[0].points | map(select(.kind == "kept")) | length' b site replicas east old
}
new_guest old 4M
expect 0 "" a backup run old --to "$dir/nas"
expect 0 "" a site sync west old
scribble a/fast/vms/old/disk0.img 64 64
expect 0 "" a site sync west old
is "$(kept_points)" 0
cp a/fast/vms/old/disk0.img newer.img
last=$(newest b old)
expect 0 "" a restore old --from "$dir/nas" --replace
expect 0 "may be older than its replica" a site sync west old
for n in 1 2 3 4; do
    scribble a/fast/vms/old/disk0.img $((128 * n)) 4
    expect 0 "" a site sync west old
done
same_file "$last" newer.img
is "$(kept_points)" 1
expect 0 "" b site remove east old --at "$(basename "$(dirname "$last")")" --yes
[[ ! -e $last ]] || fail "the kept point cannot be deleted"

echo "# a switchover continues with the replica's copy, and says so"
at=$(((2 << 20) + 4096))
spoil fast.lun $at
cycle --compare
finds $at
expect 0 "" b site set east switchover=yes
expect 0 "guest.data_changed" a site switchover west --tag shop --yes
same_file b/far/vms/web/disk0.img good.img
! compgen -G 'a/fast/.replicas/*/*/.snapshots/backup-00000001-*' ||
    fail "the scrub's snapshot stays"
