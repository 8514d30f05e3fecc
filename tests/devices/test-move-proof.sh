#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A move counts what it copies, and deletes no file without proof.  Host a moves a stopped guest
# that is named after the case, and host b interferes.  CASES selects some.
# shellcheck disable=SC2154,SC2317 # common.sh sets dir; the cases are called by name
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/devices/common.sh"
source "$srcdir/tests/backup/points.sh"
cluster bottle a b
volume one a b --size 1G
volume two a b --size 1G
head -c 8M /dev/urandom >"$dir/data"

has_data() { cmp -n 8M "$dir/data" "$1" || fail "line ${BASH_LINENO[0]}: $1 has lost its data"; }
change_disk() { printf news | dd of="$1" bs=1M seek=9 conv=notrunc,fsync status=none; }
has_news() { is "$(dd if="$1" bs=1 skip=9M count=4 status=none | tr -d '\0')" news; }
is_absent() { [[ ! -e $1 ]] || fail "line ${BASH_LINENO[0]}: $1 is left"; }
is_settled() { [[ ! -e $journal ]]; }
is_unfinished() { [[ $(get '.alarms[]' a status) == *"guest $g has an unfinished move"*"$1"* ]]; }

# move_until PLACE [VERB...]
move_until() {
    (($# > 1)) || set -- "$1" move "$g" two
    echo "move.$1" >"$dir/a/run/botella/debug-stop"
    a "${@:2}" >"$dir/move.log" 2>&1 &
    running[move]=$!
    wait_until is_halted a
}
# goes_on succeeds|fails WORDS
goes_on() {
    local outcome=succeeds
    kill -CONT "${running[a]}"
    wait "${running[move]}" || outcome=fails
    unset "running[move]"
    is $outcome "$1"
    grep -qF -- "$2" "$dir/move.log" || fail "the move does not say: $2"
}
crash() {
    kill_hard a
    kill_hard move
    start_daemon a
    wait_until knows_mounts a 4
}
edit_journal() { jq "$1" "$journal" >"$dir/journal" && cp "$dir/journal" "$journal"; }
was_told() { [[ $(a events) == *"guest $g: files of its move"*"$1"* ]]; }
# keeps FILE WORDS: after a restart of botellad.
keeps() {
    crash
    wait_until is_settled
    has_data "$1"
    wait_until was_told "$2"
}

# First in the alphabet: what other cases delete is freed in the background, after the filler.
case_a_clone() {
    expect 0 "" a clone "$g" linked
    is "$(get .bytes a move linked two --dry-run)" $((8 << 20))
    is "$(get .bytes a disk move linked 0 two --dry-run)" $((8 << 20))
    for left in 64 4; do # the first file on a new volume also takes space for metadata
        fallocate -l $(($(stat -f -c '%a * %S' "$dir/a/two") - (left << 20))) "$dir/a/two/fill$left"
    done
    expect 3 "are needed" a move linked two
    rm "$dir"/a/two/fill{64,4}
    wait_until a move linked two --dry-run
    is "$(get .bytes a move linked two)" $((8 << 20))
    has_data "$dir/b/two/vms/linked/disk0.img"
}

case_snapshot_of_a_copy() {
    expect 0 "" a disk move "$g" 0 two
    expect 0 "" a disk move "$g" 0 one --bandwidth 1M --no-wait
    wait_until test -e "$old/disk0.img"
    expect 3 "unfinished move" a snapshot create "$g" early --partial
    wait_until is_settled
    has_data "$old/disk0.img"
}

case_temporary_file() {
    move_until paused
    touch "$new/.guest.conf.arriving.a1B2c3"
    crash
    wait_until is_settled
    is_absent "$new"
}

case_backup_base() {
    mkdir "$dir/backups"
    expect 0 "" a backup run "$g" --to "$dir/backups"
    expect 0 "with its snapshots" a move "$g" two
    is_absent "$old"
}

# New run records land on the inodes of deleted run records and lock files.
case_inodes_reused() {
    local n
    for n in {1..14}; do
        expect 0 "" a create "g$n" --volume one memory=32M --disk 4M
        ((n % 2)) || echo text >"$dir/a/one/file$n"
        echo text | dd of="$dir/b/one/vms/g$n/disk0.img" conv=notrunc,fsync status=none
        expect 0 "" a move "g$n" two
    done
}

case_twin() {
    expect 0 "" a disk move "$g" 0 two
    cp -a "$old" "$old-2"
    sed -i "s/^name = .*/name = $g-2/" "$old-2/guest.conf"
    expect 3 "has the same UUID" a disk move "$g-2" 0 one
    has_data "$dir/b/two/disks/$uuid/disk0.img"
    rm -r "$old-2"
}

case_lent() {
    cp "$dir/data" "$old/tools.iso"
    expect 0 "" a create borrower --volume one memory=32M "cdrom.0.file=$dir/a/one/vms/$g/tools.iso"
    expect 3 "guest borrower uses" a move "$g" two
}

case_open() {
    exec 7<>"$old/disk0.img"
    expect 3 "in use on host b" a move "$g" two
    exec 7>&-
    is_absent "$new"
}

case_written() {
    move_until copy
    change_disk "$old/disk0.img"
    goes_on fails "disk0.img was changed during the move"
    has_news "$old/disk0.img"
    is_absent "$new"
}

case_written_late() {
    move_until clean disk move "$g" 0 two
    change_disk "$old/disk0.img"
    goes_on succeeds "kept on both sides"
    has_news "$old/disk0.img"
}

case_opened_late() {
    move_until clean
    exec 7<>"$old/disk0.img"
    goes_on succeeds "in use on host b"
    wait_until is_unfinished "in use on host b"
    expect 3 "unfinished move" a rename "$g" other
    exec 7>&-
    wait_until is_settled
    is_absent "$old"
    has_data "$new/disk0.img"
}

case_new_file() {
    move_until copy
    echo text >"$old/notes"
    goes_on fails "notes was created during the move"
    expect 0 "" a move "$g" two
    is "$(<"$new/notes")" text
}

case_set() {
    move_until copy
    expect 0 "" b set "$g" tags=late
    goes_on succeeds moved
    is "$(get '"\(.volume_label) \(.tags)"' a show "$g")" "two late"
}

case_bad_copy() {
    move_until paused
    fallocate --punch-hole -l 1M "$new/disk0.img"
    goes_on fails "was changed during the move"
    has_data "$old/disk0.img"
}

# is_spoiled PLACE COMMAND...: after the command, a move begins, and the array loses a sector of it.
is_spoiled() {
    scribble "$old/disk0.img" 10240 64
    cp "$old/disk0.img" "$dir/good.img"
    expect 0 "" "${@:2}"
    move_until "$1"
    wait_until cmp "$dir/good.img" "$new/disk0.img"
    rot "$dir/two.lun" "$dir/good.img" $((10 << 20))
    goes_on fails "differs from its original near offset $((10 << 20))"
    same_file "$old/disk0.img" "$dir/good.img"
    is_absent "$new"
}
case_spoiled() { is_spoiled copy true; }
case_spoiled_history() { is_spoiled written a snapshot create "$g" early; }
case_spoiled_mirror() {
    expect 0 "" a set "$g" disk.0.backend=file
    is_spoiled copy a start "$g"
    check runs_on a "$g"
    expect 0 "" a stop "$g"
}

case_copy_lost() {
    move_until committed disk move "$g" 0 two
    rm "$dir/b/two/disks/$uuid/disk0.img"
    keeps "$old/disk0.img" "is missing"
}

case_copy_damaged() {
    move_until clean
    fallocate --punch-hole -l 1M "$new/disk0.img"
    keeps "$old/disk0.img" "was changed"
}

case_original_lost() {
    move_until copy
    rm "$old/disk0.img"
    keeps "$new/disk0.img" "is missing"
}

as_released='del(.home_uuid, .to_uuid, .items[].original, .items[].copy)'
case_old_journal() {
    move_until committed
    edit_journal "$as_released"
    crash
    wait_until is_settled
    is_absent "$old"
    has_data "$new/disk0.img"
}

case_old_short() {
    move_until committed
    edit_journal "$as_released"
    truncate -s 1M "$new/disk0.img"
    keeps "$old/disk0.img" "is shorter"
}

case_name_taken() {
    move_until clean
    sed -i "s/^uuid = .*/uuid = $(</proc/sys/kernel/random/uuid)/" "$new/guest.conf"
    keeps "$old/disk0.img" "defines another guest"
}

# stays_until_repaired FILTER WORDS
stays_until_repaired() {
    move_until clean
    cp "$journal" "$dir/good"
    edit_journal "$1"
    crash
    wait_until is_unfinished "$2"
    has_data "$old/disk0.img"
    cp "$dir/good" "$journal"
    wait_until is_settled
    is_absent "$old"
}
# Its run record is free before the old folder goes, which must not look like an interruption.
case_last_step() {
    move_until released
    sleep 11 # b looks for journals every 5 s
    [[ -e $old/run.json && -e $journal ]] || fail "b has settled a move that is under way"
    goes_on succeeds two
    is_absent "$journal"
    is_absent "$old"
    has_data "$new/disk0.img"
}

case_unreadable() { stays_until_repaired '.items = 7' "$g.json"; }
case_unmounted() { stays_until_repaired '.to = "three"' "volume three is not mounted"; }
case_other_volume() { stays_until_repaired '.to_uuid = .uuid' "is not the one of the move"; }

before_case() {
    g=$1
    old=$dir/b/one/vms/$g new=$dir/b/two/vms/$g journal=$dir/b/one/.moves/$g.json
    uuid=$(get .uuid a create "$g" --volume one memory=32M --disk 16M)
    dd if="$dir/data" of="$old/disk0.img" bs=1M conv=notrunc,fsync status=none
}
run_cases
