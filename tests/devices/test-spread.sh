#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Snapshots, rollbacks and clones of a stopped guest with disks on two volumes, with botellad and
# the host killed at each step.  CASES selects some cases, and KILL is "daemon", "host" or both.
# shellcheck disable=SC2154,SC2034,SC2317 # common.sh has dir and running; cases run by name
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/devices/tiers.sh"
cluster bottle a b
volume one a b --size 1G
volume two a b --size 1G
read -ra kills <<<"${KILL:-daemon host}"

# Disk 0 is in the guest's folder, and the others are on volume two.
fill() {
    local n
    for n in 0 1 2; do
        printf %s "$1" | dd of="$(image $n)" conv=notrunc,fsync status=none
    done
}
disks_hold() { is "$(for n in 0 1 2; do head -c 3 "$(image "$n" "${2:-}")"; done)" "$1$1$1"; }
all_parts() { is "$(parts 0)|$(parts 1)|$(parts 2)" "$1|$1|$1"; }
memory() { sed -n 's/^memory = //p' "$dir/b/one/vms/$g/guest.conf"; }
new() {
    expect 0 "" a create "$g" --volume one memory=32M --disk 1M
    expect 0 "" a disk add "$g" 1M --on two
    expect 0 "" a disk add "$g" 1M --on two
    fill old
}
folders() { find "$dir/b/two/disks" -mindepth 1 -maxdepth 1 | wc -l; }

case_verbs() {
    new
    is "$(get .files a snapshot create "$g" s1)" '["disk0.img","two/disk1.img","two/disk2.img"]'
    is "$(get '[.[0].files[].volume]' b snapshot ls "$g")" '[null,"two","two"]'
    expect 1 "already" b snapshot create "$g" s1
    fill new
    is "$(get '[.files[].ranges | length]' b snapshot diff "$g" s1)" '[1,1,1]'
    expect 0 "" b set "$g" memory=48M
    expect 0 "" b clone "$g" now
    expect 0 "" a clone "$g" past --snapshot s1
    expect 1 "already" a clone "$g" past
    is "$(get .unchanged b rollback "$g" s1 --yes)" '[]'
    disks_hold old
    is "$(memory)" 32M
    all_parts s1
    expect 0 "" b snapshot delete "$g" s1
    all_parts ""
    expect 0 "" a delete "$g" --all --purge --yes
    g=now disks_hold new
    g=past disks_hold old
    expect 0 "" a start now
    expect 0 "" a stop now
}

case_partial() {
    new
    expect 0 "" a snapshot create "$g" s1 --partial
    fill new
    expect 3 "not in the snapshot" a clone "$g" half --snapshot s1
    is "$(get '.unchanged | length' a rollback "$g" s1 --yes)" 2
    is "$(head -qc 3 "$(image 0)" "$(image 1)")" oldnew
}

case_nothing_at_home() {
    new
    expect 0 "" a disk move "$g" 0 two
    expect 0 "" a snapshot create "$g" s1
    fill new
    expect 0 "" b rollback "$g" s1 --yes
    disks_hold old
    expect 0 "" b snapshot delete "$g" s1
    is "$(listed)" ""
}

case_refusals() {
    local folder=$dir/b/one/vms/$g
    new
    expect 0 "" a snapshot create "$g" s1
    fill new
    exec 8<>"$(image 2)"
    expect 3 "is in use on host b" a rollback "$g" s1 --yes
    exec 8>&-
    cp -a "$folder" "$folder-2"
    sed -i "s/^name = .*/name = $g-2/" "$folder-2/guest.conf"
    expect 3 "" a rollback "$g-2" s1 --yes
    expect 3 "has the same UUID" a snapshot delete "$g-2" s1
    rm -r "$folder-2"
    expect 0 "" b snapshot create "$(image 2)" s2
    expect 1 "already" a snapshot create "$g" s2
    is "$(parts 2)" "s1 s2"
    touch "$folder/disk1.img"
    expect 3 "are named disk1.img" a snapshot create "$g" s3
    rm "$folder/disk1.img"
    expect 0 "" b snapshot delete "$(image 2)" s1
    is "$(get '.[0].missing' a snapshot ls "$g")" '["disk2.img"]'
    expect 3 "disk2.img is missing" a rollback "$g" s1 --yes
    disks_hold new
    is_settled || fail "a refusal has left a journal"
}

has_one_volume() { [[ $(get length a volume ls) == 1 ]]; }
case_unmounted() {
    new
    expect 0 "" a snapshot create "$g" s1
    fill new
    wait_until umount "$dir/a/two"
    wait_until has_one_volume
    is "$(get '.[0].missing' a snapshot ls "$g")" '["disk1.img","disk2.img"]'
    ! a snapshot create "$g" s2 || fail "a snapshot lacks two disks"
    ! a rollback "$g" s1 --yes || fail "one disk was rolled back"
    ! a snapshot delete "$g" s1 || fail "one part was deleted"
    disks_hold new
    all_parts s1
    power_off a
    come_back host
}

# A part that a volume takes after the undo, as one might that had hung.
case_late_part() {
    local journal=$dir/b/one/.moves/$g.json created
    new
    stop_at snapshot.part snapshot create "$g" s1
    created=$(sed -n 's/.*"created_ns": \([0-9]*\).*/\1/p' "$journal")
    crash daemon
    come_back daemon
    wait_until is_settled
    local args socket=$dir/b/run/botella/volume-two.sock
    printf -v args '{"path":"%s","snapshot":"s1","created_ns":%s}' \
        "$(image 1 | sed 's|.*/b/two/||')" "$created"
    echo "{\"id\":1,\"call\":\"snapshot.create\",\"args\":$args}" |
        socat -t 10 - "UNIX:$socket,shut-none" >/dev/null
    is "$(parts 1)" s1
    is "$(listed)" ""
    expect 0 "" a snapshot create "$g" s1
    all_parts s1
}

case_crash_in_create() {
    local kill place
    new
    for kill in "${kills[@]}"; do
        for place in journal paused part taken resumed recorded end; do
            echo "# the $kill dies at $place"
            stop_at "snapshot.$place" snapshot create "$g" s1
            is "$(listed)" ""
            crash "$kill"
            is "$(listed)" ""
            come_back "$kill"
            wait_until is_settled
            is "$(listed)" ""
            all_parts ""
            [[ ! -e $dir/b/one/vms/$g/.snapshot-s1.json ]] || fail "its record is left"
        done
    done
    expect 0 "" a snapshot create "$g" s1
    disks_hold old s1
}

case_crash_in_delete() {
    local kill place
    new
    expect 0 "" a snapshot create "$g" kept
    for kill in "${kills[@]}"; do
        for place in journal deleting end; do
            echo "# the $kill dies at $place"
            expect 0 "" a snapshot create "$g" s1
            stop_at "snapshot.$place" snapshot delete "$g" s1
            is "$(listed)" kept
            crash "$kill"
            come_back "$kill"
            wait_until is_settled
            all_parts kept
        done
    done
}

# Until the rollback is complete, no start succeeds; the first that does finds the snapshot's state.
case_crash_in_rollback() {
    local kill place
    new
    expect 0 "" a snapshot create "$g" s1
    for kill in "${kills[@]}"; do
        for place in snapshot.journal rollback.file rollback.files; do
            echo "# the $kill dies at $place"
            fill new
            expect 0 "" a set "$g" memory=48M
            stop_at "$place" rollback "$g" s1 --yes
            crash "$kill"
            come_back "$kill"
            wait_until b start "$g" --on b
            disks_hold old
            is "$(memory) $(get .memory_bytes b show "$g")" "32M $((32 << 20))"
            is_settled || fail "it has started beside a journal"
            expect 0 "" b stop "$g"
        done
    done
}

# The last step: guest.conf is restored, and the journal still exists.
case_crash_after_rollback() {
    new
    expect 0 "" a snapshot create "$g" s1
    fill new
    expect 0 "" a set "$g" memory=48M
    stop_at rollback.files rollback "$g" s1 --yes
    cp "$dir/b/one/.moves/$g.json" "$dir/journal"
    goes_on succeeds
    mkdir -p "$dir/b/one/.moves"
    cp "$dir/journal" "$dir/b/one/.moves/$g.json"
    wait_until is_settled
    disks_hold old
    is "$(memory)" 32M
}

case_crash_with_memory() {
    new
    expect 0 "" a start "$g" --on a
    expect 0 "" a snapshot create "$g" s1 --memory
    expect 0 "" a snapshot create "$g" s2
    expect 0 "" a suspend "$g"
    stop_at rollback.file rollback "$g" s1 --yes
    crash daemon
    come_back daemon
    wait_until is_settled
    all_parts "s1 s2"
    is "$(get '.[] | select(.current).snapshot' b snapshot ls "$g")" s1
    stop_at snapshot.deleting snapshot delete "$g" s1
    crash daemon
    come_back daemon
    wait_until is_settled
    is "$(find "$dir/b/one/vms/$g" -name '*.memory')" ""
}

is_unfinished() {
    [[ $(get '.alarms[]' a status) == *"guest $g has an unfinished snapshot"*"$1"* ]]
}
case_stuck_rollback() {
    new
    expect 0 "" a snapshot create "$g" s1
    expect 0 "" a snapshot create "$g" s2
    fill new
    stop_at rollback.file rollback "$g" s1 --yes
    (exec 8<>"$(image 2)" && touch "$dir/opened" && exec sleep 600) &
    running[writer]=$!
    wait_until test -e "$dir/opened"
    goes_on fails
    wait_until is_unfinished "in use on host b"
    ! a start "$g" || fail "it has started with a mixture of two states"
    ! a clone "$g" mixture || fail "a mixture was cloned"
    ! a snapshot delete "$g" s1 || fail "the rollback's snapshot was deleted"
    wait_until a snapshot delete "$g" s2
    kill_hard writer
    wait_until is_settled
    disks_hold old
}

case_crash_in_clone() {
    local kill place before
    new
    for kill in "${kills[@]}"; do
        for place in snapshot.journal snapshot.part clone.own clone.other clone.published; do
            echo "# the $kill dies at $place"
            before=$(folders)
            stop_at "$place" clone "$g" twin
            crash "$kill"
            come_back "$kill"
            wait_until is_settled
            all_parts ""
            if [[ $place == clone.published ]]; then
                g=twin disks_hold old
                wait_until b delete twin --all --purge --yes
            fi
            is "$(folders)" "$before"
            is "$(find "$dir/b/one" -name twin -type d)" ""
        done
    done
}

case_crash_in_plain_clone() {
    local kill
    expect 0 "" a create "$g" memory=32M --disk 8M --volume one
    for kill in "${kills[@]}"; do
        echo "# the $kill dies before the clone has a definition"
        stop_at clone.own clone "$g" twin
        crash "$kill"
        come_back "$kill"
        [[ ! -e $dir/b/one/vms/twin ]] || fail "an incomplete clone is left"
        wait_until a clone "$g" twin
        wait_until b delete twin --all --purge --yes
    done
}

run_cases
