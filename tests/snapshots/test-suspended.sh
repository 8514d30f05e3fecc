#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A suspended guest is moved and backed up, and still resumes.  The guests have no system.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/snapshots/common.sh"

# new GUEST: suspended, with a snapshot s1 that has memory.  Its disk is a copy of $dir/GUEST.img.
new() {
    expect 0 "" a create "$1" memory=32M --disk 4M --volume here
    write "$(folder "$1")/disk0.img" 2 1
    cp "$(folder "$1")/disk0.img" "$dir/$1.img"
    expect 0 "" a start "$1" --on alpha
    expect 0 "" a snapshot create "$1" s1 --memory
    expect 0 "" a suspend "$1"
}
# resumes GUEST DISK: with its memory, and then also from s1.
resumes() {
    is "$(state_of "$1")" suspended "its state"
    cmp "$2" "$dir/$1.img" || fail "its disk has changed"
    is "$(b resume "$1" --on beta --json | jq .resumed)" true "resumed"
    is "$(listed "$1" '.[] | select(.kind != "backup") | .snapshot')" s1 "its snapshots"
    expect 0 "" b stop "$1"
    expect 0 "with the snapshot's memory" a rollback "$1" s1 --yes
    expect 0 "" a stop "$1"
}
far_disk() {
    echo "$dir/a/cold/disks/$(sed -n 's/^uuid = //p' "$(folder "$1")/guest.conf")/disk0.img"
}

case_disk_move() {
    new far
    expect 0 "with its snapshots" a disk move far 0 cold
    resumes far "$(far_disk far)"
    expect 0 "" a start far --on alpha
    expect 0 "" a suspend far
    expect 0 "" a disk move far 0 here
    resumes far "$(folder far)/disk0.img"
}

case_move() {
    new whole
    expect 0 "" a move whole cold
    [[ ! -e $(folder whole) ]] || fail "its old folder is left"
    resumes whole "$dir/a/cold/vms/whole/disk0.img"
}

case_changed_disk_is_moved() {
    new changed
    write "$(folder changed)/disk0.img" 1 2
    expect 0 "" a disk move changed 0 cold
    expect 3 "disk0.img has changed" a resume changed
    expect 0 "with the snapshot's memory" a rollback changed botella-suspended --yes
    expect 0 "" a stop changed
    cmp "$(far_disk changed)" "$dir/changed.img" || fail "the change was not discarded"
}

case_backup() {
    new saved
    mkdir -p "$dir/target"
    for _ in full incremental; do
        is "$(a backup run saved --to "$dir/target" --json | jq -r '.guests[0].consistency')" \
            crash-consistent "the backup"
    done
    expect 0 "" a restore saved --from "$dir/target" --as copy --volume here
    is "$(state_of copy)" stopped "the copy's state"
    cmp "$(folder copy)/disk0.img" "$dir/saved.img" || fail "the copy's disk differs"
    resumes saved "$(folder saved)/disk0.img"
}

case_progress() {
    new slow
    expect 0 "loading its memory (" b resume slow --on alpha
    expect 0 "" a suspend slow
    expect 0 "loading its memory (" a start slow
    expect 0 "" a stop slow
    expect 0 "loading its memory (" b rollback slow s1 --yes --on alpha
    expect 0 "" a stop slow
}

run_cases
