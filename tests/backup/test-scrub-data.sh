#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A scrub compares guest data with the checksums that backups leave, wherever the disks go.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
cluster bottle a b
volume fast a b
volume slow a
nas=$dir/nas mib=$((1 << 20))
mkdir "$nas"

# scrub CODE VOLUME FILTER WANTED
scrub() {
    expect "$1" "" a volume scrub "$2" --rate 1000 --json
    result_is ".. | objects | select(has(\"checked_bytes\")) | $3" "$4"
}
backup_is() { wait_until holds ".guests[0].backup == \"$1\"" b job show new; }
sums() { find "$dir"/a/{fast,slow}/vms -name '*.sums' | wc -l; }

expect 0 "" a create bare memory=32M display=none --volume fast --disk 1M
expect 0 "" a create web memory=32M display=none --volume fast --disk 4M
expect 0 "" a disk add web 2M
expect 0 "" a disk move web 1 slow
disk=$dir/a/fast/vms/web/disk0.img far=$(echo "$dir"/a/slow/disks/*/disk1.img)
scribble "$disk" 0 4096
scribble "$far" 0 2048

expect 0 "" a volume scrub --every 0 --metadata-only # nothing is repaired by itself
scribble "$dir/a/fast/vms/bare/disk0.img" 0 64

echo "# it says what it has not seen, and reads only the newest snapshot"
expect 0 "had no checksums: 2 of 2, and now 0" a volume scrub fast
expect 0 "" a delete bare --all --yes --purge
for session in one one two; do
    scribble "$disk" 0 4
    expect 0 "" a backup run web --to "$nas" --session $session
done
is "$(sums)" 3
scrub 0 fast '[.checked_bytes, .guests, .guests_without_checksums]' "[$((4 * mib)),1,0]"
is "$(sums)" 2
scrub 0 slow '[.checked_bytes, .guests, .guests_without_checksums]' "[$((2 * mib)),1,0]"

echo "# the checksums follow a guest that is renamed and moved"
expect 0 "" a rename web shop
expect 0 "" a move shop slow
scrub 0 slow .checked_bytes $((6 * mib))
expect 0 "" a move shop fast
disk=$dir/a/fast/vms/shop/disk0.img
is "$(sums)" 2

echo "# damage is found on the volume that has it"
cp "$disk" "$dir/right.img"
rot "$dir/fast.lun" "$disk" $((3 * mib))
expect 0 "Guest data was not checked" a volume scrub fast --metadata-only
scrub 0 slow .damaged_bytes 0
scrub 1 fast '.damage | map([.guest, .file, .offset, .length])' \
    "[[\"shop\",\"disk0.img\",$((3 * mib)),65536]]"
wait_until has_alarm a guest.data_changed
expect 1 "shop   disk0.img  3145728" a volume scrub fast

echo "# a write to the same block does not carry it into the backup"
for file in "$disk" "$dir/right.img"; do
    dd of="$file" bs=4k seek=$((3 * 256 + 2)) conv=notrunc,fsync status=none <<<"written"
done
expect 0 "the backup keeps the former data" a backup run shop --to "$nas" --session one
expect 0 "" a restore shop --from "$nas" --session one --as check --volume fast
same_file "$dir/a/fast/vms/check/disk0.img" "$dir/right.img"
expect 0 "" a delete check --all --yes

echo "# a point without the good data is no protection"
expect 0 "" a job create new schedule=manual hosts=a guests=shop "to=$nas" session=three
expect 0 "" a job run new
backup_is damaged
wait_until has_alarm a backup.damaged

expect 1 "may have the guest" a backup verify shop --from "$nas" --session three

echo "# a clone has the damage, and so the finding"
expect 0 "" a clone shop twin
expect 0 "may have the corrupt data" a backup run twin --to "$nas"
expect 0 "" a delete twin --all --yes --purge

echo "# so has a guest that is restored from such a point"
point=$(get '.points[0].point' a backup ls shop --from "$nas" --session three)
expect 0 "" a restore shop --from "$nas" --session three --at "$point" --as twin --volume fast
expect 0 "may have the corrupt data" a backup run twin --to "$nas"
expect 0 "" a delete twin --all --yes --purge

echo "# what is accepted is not found again"
expect 0 "" a backup accept shop
scrub 0 fast .damaged_bytes 0
expect 0 "" a job run new
backup_is ok
wait_until no_alarm a backup.damaged

echo "# two acceptances do not cover what lies between them"
rot "$dir/fast.lun" "$disk" $((mib / 2))
scrub 1 fast .damaged_bytes 65536
expect 0 "" a backup accept shop
rot "$dir/fast.lun" "$disk" $((2 * mib))
scrub 1 fast '.damage | map(.offset)' "[$((2 * mib))]"
expect 0 "" a backup accept shop

echo "# damaged checksums are not damaged data"
for file in "$dir"/a/fast/vms/shop/.snapshot-*.sums; do
    flip "$file" 300 # in the page of each disk
    flip "$file" $(($(stat -c %s "$file") - 281))
done
scrub 0 fast '[.checked_bytes, .damaged_bytes]' '[0,0]'

echo "# the checksums go with their snapshots"
for snapshot in $(snapshots shop); do
    expect 0 "" a snapshot rm shop "$snapshot"
done
is "$(sums)" 0

echo "# a backup that ends first does not take the checksums from another"
expect 0 "" a create two memory=32M display=none --volume slow --disk 4M
disk=$dir/a/slow/vms/two/disk0.img
scribble "$disk" 0 4096
expect 0 "" a backup run two --to "$nas"
rot "$dir/slow.lun" "$disk" $((3 * mib))
task=$(get .task a backup run two --to "$nas" --session slow --bwlimit 1M --no-wait)
wait_until compgen -G "$nas/slow/two.*/data"
expect 0 "" a backup run two --to "$nas"
expect 0 "" a task wait "$task"
assert '.points[0].state == "damaged"' a backup ls two --from "$nas" --session slow

echo "# new data in the range of known damage is doubted"
scribble "$disk" 3072 64
expect 0 "" a backup run two --to "$nas" --json
result_is '.guests[0].warnings' '[]'
scribble "$disk" 3072 4
expect 0 "may have the corrupt data" a backup run two --to "$nas"
expect 0 "" a delete two --all --yes --purge

echo "# a scrub continues in the snapshot of the next backup"
expect 0 "" a create big memory=32M display=none --volume slow --disk 64M
scribble "$dir/a/slow/vms/big/disk0.img" 0 65536
expect 0 "" a backup run big --to "$nas"
rot "$dir/slow.lun" "$dir/a/slow/vms/big/disk0.img" $((63 * mib))
task=$(get .task a volume scrub slow --rate 24 --no-wait)
expect 0 "" a backup run big --to "$nas"
expect 1 "64 KiB of damaged guest data" a task wait "$task"

echo "# it does not hold its volume, and fails once that is gone"
task=$(get .task a volume scrub slow --rate 1 --no-wait)
wait_until holds '.. | strings | select(contains("data of guest big"))' a tasks
wait_until umount "$dir/a/slow"
expect 1 "was not checked completely" a task wait "$task"
