#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest has moved, and the array reverts its old volume.  No automatic start runs it twice, and
# "A guest on two volumes" in runbooks.md leads out.
source "$(dirname "$0")/../rig/rig.sh"

# is_kept_down HOST VOLUME: a start was tried, and the alarm explains the refusal.
is_kept_down() {
    alarm_says "$1" "on volume $2 is kept down" &&
        VOLUME=$2 holds 'any(.guests[]; .volume_label == env.VOLUME and .state == "stopped")' \
            on "$1" status
}

# refusals VOLUME: counts the starts of its copies that were refused.
refusals() { cat "$dir"/*.log | grep 'has the same UUID, so' | grep -vc "on volume $1 has" || :; }
refuses_after() { (($(refusals fast) > $1)); }

refuses_start() { [[ $(a start "$1" --volume fast --on a 2>&1) == *"same UUID"* ]]; }
runs_from() {
    VOLUME=$3 holds "any(.name == \"$2\" and .state == \"running\" and
        .volume_label == env.VOLUME)" on "$1" list
}
runs_somewhere() { runs_on a "$1" || runs_on b "$1"; }
runs_nowhere() { ! runs_somewhere "$1"; }

# twins GUEST HOST [KEY=VALUE...]: it runs there from volume slow, and fast says that it runs on a.
twins() {
    running_guest a "$1" --volume fast "${@:3}"
    kill -STOP "${running[mount-a-fast]}" "${running[mount-b-fast]}"
    cp --sparse=always fast.lun snapshot
    kill -CONT "${running[mount-a-fast]}" "${running[mount-b-fast]}"

    expect 0 "" a move "$1" slow
    settle_locks
    [[ $2 == a ]] || wait_until a migrate "$1" "$2"

    unmount_volume a fast
    unmount_volume b fast
    cp --sparse=always snapshot fast.lun
    mount_volume a fast
    mount_volume b fast
    expect 0 "" a volume accept fast --yes

    wait_until alarm_says a "has the same UUID and runs on host $2"
    check is_kept_down a fast
    ! runs_on a "$1" || ! runs_on b "$1" || fail "$1 runs twice"
}

note_advice() {
    get '.alarms[] | select(contains("on volume fast is kept down"))' a status >advice
    [[ -s advice ]]
}

# follow_advice HOST: runs the command that the alarm advises for the copy on fast.
follow_advice() {
    local words
    wait_until note_advice
    read -ra words < <(sed 's/.* run botella //' advice)
    expect 0 "" on "$1" "${words[@]}" --yes
}

is_over() { no_alarm a guest.twin && no_alarm a guest.same_uuid && no_alarm a guest.down; }

remove() {
    expect 0 "" a stop "$1"
    expect 0 "" a delete "$1" --yes
}

case_beside_the_running_guest() {
    twins www b
    check no_alarm a guest.down

    # While host a frees the outdated run record, the refusal has another reason.
    wait_until refuses_start www
    ! runs_on a www || fail "www runs twice"

    follow_advice a
    wait_until is_over
    check runs_on b www
    remove www
}

# Both records name the host that fails.
case_failover() {
    local before
    twins web a
    before=$(refusals slow)
    power_off a
    wait_until runs_on b web
    check runs_from b web slow
    is "$(refusals slow)" "$before"

    power_on a fast slow
    wait_until shares fast a b
    wait_until is_kept_down b fast

    # Host b has a guest of that name, and must pass the call on.
    follow_advice b
    wait_until is_over
    check runs_on b web
    remove web
}

# The outdated record names the host that runs the guest.
case_same_host() {
    twins dns a
    expect 3 "migrate or stop that one first" a delete dns --volume fast --yes
    wait_until a migrate dns b --volume slow

    follow_advice b
    wait_until is_over
    check runs_from a dns slow
    remove dns
}

case_all_hosts_reboot() {
    local before
    twins db b start=auto
    power_off a
    power_off b

    # Only the old volume is there at first.
    before=$(refusals fast)
    power_on a fast
    wait_until refuses_after "$before"
    check runs_nowhere db

    mount_volume a slow
    power_on b fast slow
    wait_until is_kept_down a fast
    wait_until is_kept_down a slow
    check runs_nowhere db

    follow_advice a
    wait_until runs_somewhere db
    wait_until runs_from a db slow
    wait_until is_over
    remove db
}

case_keep_both() {
    twins mail b
    wait_until a stop mail --volume fast
    wait_until a register fast vms/mail --new-identity # a refused start locks it for a moment
    expect 0 "" a rename mail mail-old --volume fast
    wait_until is_over
    check state_is a mail-old stopped

    expect 0 "" a start mail-old --on a
    check runs_on b mail
    remove mail-old
    remove mail
}

rig_profile=fast
cluster lab a b
volume fast a b --size 512M
volume slow a b --size 512M
run_cases
