#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Silent data corruption is found in every guest, and repaired where a copy has the right block.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
cluster bottle a b
volume fast a b
volume slow a b
nas=$dir/nas mib=$((1 << 20))
mkdir "$nas"
shows() { grep -q "$3" <<<"$(on "$1" volume show "$2")"; }
expect 0 "" a target add nas "$nas"
wait_until shows a slow "Guest data: not checked yet"

# new_guest NAME [VOLUME]: sets 'disk', of which 'right' is a copy.
new_guest() {
    expect 0 "" a create "$1" memory=32M display=none --volume "${2:-fast}" --disk 4M
    disk=$dir/a/${2:-fast}/vms/$1/disk0.img right=$dir/$1.img
    scribble "$right" 0 4096
    dd if="$right" of="$disk" bs=1M conv=notrunc,fsync status=none
}
# writes SECTOR: to both.
writes() {
    for file in "$disk" "$right"; do
        dd of="$file" bs=512 seek="$1" conv=notrunc,sync,fsync status=none <<<"written at $1"
    done
}
# scrub CODE VOLUME FILTER WANTED
scrub() {
    expect "$1" "" a volume scrub "$2" --rate 1000 --json
    result_is ".. | objects | select(has(\"checked_bytes\")) | $3" "$4"
}
every() { expect 0 "" a volume scrub "$1" --every "$2" --metadata-only; }
was_repaired() {
    holds "any(.events[]; .event == \"guest.repaired\" and .guest == \"$2\")" on "$1" events
}
forget() { expect 0 "" a delete "$1" --all --yes --purge; }

case_running_guest() {
    new_guest web
    expect 0 "" a start web --on b
    expect 0 "" a backup run web --to nas
    rot "$dir/fast.lun" "$right" $((3 * mib))
    rot "$dir/fast.lun" "$right" $mib

    scrub 1 fast .damaged_bytes $((2 * 65536))
    wait_until was_repaired b web
    wait_until no_alarm a guest.data_changed
    scrub 0 fast .checked_bytes $((4 * mib))
    check runs_on b web

    expect 0 "" a stop web
    same_file "$disk" "$right"
    expect 3 "no silent data corruption is known" a backup repair web
    forget web
}

case_newer_writes() {
    new_guest db
    every fast 0
    expect 0 "" a backup run db --to nas
    for at in 1 2 3; do rot "$dir/fast.lun" "$right" $((at * mib)); done
    scrub 1 fast .damaged_bytes $((3 * 65536))

    writes $((mib / 512 + 2))      # over the damage
    writes $((2 * mib / 512 + 64)) # into its block
    writes $((3 * mib / 512))      # into its page, which copies the damage
    expect 1 "has written beside the rest" a backup repair db
    cmp -n $((3 * mib)) "$disk" "$right" || fail "the first two blocks are not right"
    wait_until alarm_says a "within 65536 bytes at offset $((3 * mib))"

    expect 0 "the backup keeps the former data" a backup run db --to nas
    expect 0 "" a backup repair db
    same_file "$disk" "$right"
    wait_until no_alarm a guest.data_changed
    every fast 7d
    forget db
}

case_guest_without_backup() {
    new_guest bare
    scrub 0 fast '[.checked_bytes, .covered_bytes, .guests_without_checksums, .guests_uncovered]' \
        "[0,$((4 * mib)),1,0]"
    wait_until shows b fast "4.0 MiB have checksums; 0 of 1 guests have data without"
    expect 0 "" a clone bare twin
    expect 0 "" a move twin slow

    writes 100
    scrub 0 fast '[.checked_bytes, .guests_without_checksums]' "[$((4 * mib)),0]"
    check has_snapshots bare 1
    rot "$dir/fast.lun" "$right" $((2 * mib))
    scrub 1 fast '.damage | map(.offset)' "[$((2 * mib))]"
    scrub 1 fast .damaged_bytes 65536 # its checksums are not renewed

    expect 1 "no copy has the other 64 KiB" a backup repair bare
    expect 1 "has a guest nobody" a backup repair bare --clone nobody
    check has_alarm a guest.data_changed
    expect 0 "" a backup repair bare --clone twin
    same_file "$disk" "$right"
    wait_until no_alarm a guest.data_changed

    expect 0 "" a backup run bare --to nas
    scrub 0 fast .guests_uncovered 0
    is "$(snapshots bare | grep -c backup-00000001- || true)" 0 "snapshots of the scrub"
    forget twin
    forget bare
}

case_other_volume_and_target() {
    new_guest far
    expect 0 "" a disk move far 0 slow
    disk=$(echo "$dir"/a/slow/disks/*/disk0.img)
    scrub 0 slow .covered_bytes $((4 * mib))
    writes 7
    scrub 0 slow '[.checked_bytes, .covered_bytes]' "[$((4 * mib)),$((4 * mib))]"

    mkdir "$dir/shelf"
    expect 0 "" a backup run far --to "$dir/shelf"
    rot "$dir/slow.lun" "$right" $mib
    scrub 1 slow .damaged_bytes 65536
    expect 1 "no copy has" a backup repair far
    expect 0 "" a backup repair far --from "$dir/shelf"
    same_file "$disk" "$right"
    forget far
}

case_full_copy_checks_its_source() {
    new_guest gold
    expect 0 "" a backup run gold --to nas
    writes 4200 # after the checksums, and no damage
    expect 0 "" a set gold template=yes
    expect 0 "" a create good --from gold --volume slow
    rot "$dir/fast.lun" "$right" $mib

    expect 1 "silent data corruption at offset $mib" a create bad --from gold --volume slow
    wait_until was_repaired a gold
    expect 0 "" a create bad --from gold --volume slow
    same_file "$dir/a/slow/vms/bad/disk0.img" "$right"
    expect 0 "" a set gold template=no
    for guest in bad good gold; do forget $guest; done
}

case_linked_clones() {
    new_guest base
    every fast 0
    expect 0 "" a backup run base --to nas
    for clone in early late written; do expect 0 "" a clone base $clone; done
    expect 0 "" a backup run early --to nas
    dd of="$dir/a/fast/vms/written/disk0.img" bs=4k seek=264 conv=notrunc,fsync status=none <<<x

    rot "$dir/fast.lun" "$right" $mib
    expect 0 "" a clone base checked
    expect 0 "may have the corrupt data" a backup run checked --to nas
    forget checked

    # Without their origin, the checksums of the other two are those of the damage.
    expect 0 "" a rename base away
    expect 0 "" a backup run late written --to nas
    expect 0 "" a rename away base
    scrub 1 fast '.damage | map(.guest)' '["base","early"]'
    for guest in base early; do expect 0 "" a backup repair $guest; done

    scrub 1 fast '.damage | map(.guest)' '["late","written"]'
    for guest in late written; do expect 0 "back the guest up again" a backup repair $guest; done
    same_file "$disk" "$right"
    scrub 0 fast .damaged_bytes 0
    expect 0 "" a backup run late --to nas
    restores_as late "$right" --from nas
    every fast 7d
    for guest in early late written base; do forget $guest; done
}

case_repair_during_a_backup() {
    new_guest busy
    expect 0 "" a backup run busy --to nas
    rot "$dir/fast.lun" "$right" 0
    task=$(get .task a backup run busy --to nas --session slow --bwlimit 300K --no-wait)
    wait_until compgen -G "$nas/slow/busy.*/data"

    scrub 1 fast .damaged_bytes 65536
    wait_until was_repaired a busy
    expect 0 "" a task wait "$task"
    restores_as busy "$right" --from nas --session slow
    scrub 0 fast .damaged_bytes 0
    same_file "$disk" "$right"
    forget busy
}

case_flagged_point() {
    new_guest two
    every fast 0
    expect 0 "" a backup run two --to nas
    rot "$dir/fast.lun" "$right" $mib
    expect 0 "may have the corrupt data" a backup run two --to nas --session other
    expect 0 "back the guest up again" a backup repair two
    scrub 0 fast .damaged_bytes 0

    expect 0 "" a backup run two --to nas --session other
    restores_as two "$right" --from nas --session other
    every fast 7d
    forget two
}

case_moved_disk_keeps_its_checksums() {
    new_guest pair
    expect 0 "" a disk add pair 1M
    scribble "$dir/a/fast/vms/pair/disk1.img" 0 1024
    scrub 0 fast .guests_uncovered 0
    expect 0 "" a disk move pair 1 slow
    rot "$dir/slow.lun" "$(echo "$dir"/a/slow/disks/*/disk1.img)" 0

    scrub 0 fast .damaged_bytes 0
    scrub 1 slow .damaged_bytes 65536
    every fast 0
    check has_snapshots pair 0
    every fast 7d
    forget pair
}

case_move_and_export_check_their_source() {
    new_guest src
    every fast 0
    expect 0 "" a backup run src --to nas
    writes 4200
    expect 0 "" a export src "$dir/good.qcow2"
    rot "$dir/fast.lun" "$right" $mib

    expect 1 "silent data corruption at offset $mib" a export src "$dir/bad.qcow2"
    expect 1 "silent data corruption at offset $mib" a move src slow
    expect 0 "" a backup repair src
    expect 0 "" a move src slow
    same_file "$dir/a/slow/vms/src/disk0.img" "$right"
    every fast 7d
    forget src
}

case_copies_of_linked_clones() {
    new_guest root
    every fast 0
    expect 0 "" a backup run root --to nas
    expect 0 "" a clone root before
    expect 0 "" a export before "$dir/before.qcow2"
    rot "$dir/fast.lun" "$right" $mib

    expect 1 "backup repair root" a export before "$dir/bad.qcow2"
    expect 1 "backup repair root" a move before slow
    expect 0 "" a clone root after
    expect 1 "backup repair root" a export after "$dir/bad.qcow2"

    expect 0 "" a backup repair root
    expect 0 "" a move before slow
    same_file "$dir/a/slow/vms/before/disk0.img" "$right"
    every fast 7d
    for guest in before after root; do forget $guest; done
}

case_finding_outlasts_its_checksums() {
    new_guest lone
    scrub 0 fast .guests_uncovered 0
    rot "$dir/fast.lun" "$right" $mib
    scrub 1 fast .damaged_bytes 65536
    every fast 0
    check has_snapshots lone 0

    expect 1 "silent data corruption at offset $mib" a export lone "$dir/lone.qcow2"
    expect 0 "" a backup accept lone
    expect 0 "" a export lone "$dir/lone.qcow2"
    every fast 7d
    forget lone
}

case_detached_disk() {
    new_guest loose
    expect 0 "" a disk move loose 0 slow
    scrub 0 slow .covered_bytes $((4 * mib))
    expect 0 "" a disk remove loose 0

    every slow 0
    is "$(find "$dir"/a/slow/disks/*/.snapshots -mindepth 1 | wc -l)" 0 "snapshots"
    every slow 7d
    forget loose
}

case_automatic_scrub() {
    new_guest auto
    expect 0 "" a backup run auto --to nas
    rot "$dir/fast.lun" "$right" $mib
    every fast 2s
    wait_until was_repaired a auto
    every fast 7d
    wait_until holds 'all(.. | objects; .state != "running")' a tasks
    same_file "$disk" "$right"
    forget auto
}

case_doubt_ends_by_comparison() {
    for guest in same written; do
        new_guest $guest
        expect 0 "" a backup run $guest --to nas
    done
    writes 9
    new_guest unknown
    for guest in same written unknown; do
        echo "{\"cause\": \"overwritten\", \"time_ms\": $(date +%s%3N)}" \
            >"$dir/a/fast/vms/$guest/.snapshot-.doubt"
    done

    scrub 0 fast '[.cleared[].guest, .not_covered[].guest]' '["same","unknown"]'
    scrub 0 fast '[.cleared[].guest, .guests_uncovered]' '[1]'
    for guest in same written unknown; do forget $guest; done
}

case_snapshots_give_way() {
    new_guest big slow
    scrub 0 slow .guests_uncovered 0
    check has_snapshots big 1

    read -r blocks free size < <(stat -f -c '%b %a %S' "$dir/a/slow")
    fallocate -l $(((free - blocks / 10) * size)) "$dir/a/slow/filler"
    wait_until has_snapshots big 0
    scrub 0 slow '[.guests_uncovered, (.not_covered[0].why | test("over 80% full"))]' '[1,true]'
    rm "$dir/a/slow/filler"
    forget big
}

run_cases
