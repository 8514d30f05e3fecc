#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What a migration reports if a QEMU, a botellad or a host fails at the last step of the hand-over.
source "$(dirname "$0")/../rig/rig.sh"

# hold HOST PLACE COMMAND...: returns when the command has brought that botellad to the place.
hold() {
    echo "$2" >"$1/run/botella/debug-stop"
    "${@:3}" >held.out 2>&1 &
    held=$!
    wait_until is_halted "$1"
}
# ends STATUS TEXT
ends() {
    local status=0
    wait $held || status=$?
    is $status "$1" "$(<held.out)"
    grep -q -- "$2" held.out || fail "no \"$2\" in: $(<held.out)"
}
lose_qemu() {
    kill -9 "$(qemu_of "$1" web)"
    kill -CONT "${running[$1]}"
}
is_acknowledged() {
    on "$1" alarm ack guest.restarted || :
    no_alarm a guest.restarted && no_alarm b guest.restarted
}
was_restarted_on() {
    wait_until has_alarm "$1" guest.restarted
    wait_until is_acknowledged "$1"
}
restart_daemon() {
    kill_hard "$1"
    start_daemon "$1"
}

cluster lab a b --zone z --profile fast
volume fast a b
running_guest a web

echo "# the destination's QEMU dies before the run record is taken over, and after it"
hold b dest.ACCEPTING a migrate web b
lose_qemu b
ends 1 "lost its memory"
was_restarted_on b
hold a dest.STARTING b migrate web a
lose_qemu a
ends 1 "lost its memory"
was_restarted_on a

echo "# the same for a paused guest, which gets no command to continue"
check a pause web
hold b dest.STARTING a migrate web b
lose_qemu b
ends 1 "lost its memory"
was_restarted_on b
check b stop web
check a start web --on a

echo "# an evacuation and a drain do not count such a guest as migrated"
hold b dest.STARTING a evacuate a --json
lose_qemu b
ends 1 '"interrupted"'
was_restarted_on b
check a host maintenance a off
hold a dest.STARTING b host drain
lose_qemu a
ends 1 "did not migrate live"
was_restarted_on a
check b host undrain

echo "# a restarted botellad of the destination confirms the outcome"
hold b dest.STARTING a migrate web b
qemu=$(qemu_of b web)
restart_daemon b
ends 0 "migrated from a to b"
is "$(qemu_of b web)" "$qemu"
wait_until shares fast a b

echo "# one of the source asks for it"
for status in 0 1; do
    from=b to=a
    ((status == 0)) || from=a to=b
    echo dest.STARTING >$to/run/botella/debug-stop
    task=$(get .task on $from migrate web $to --no-wait)
    wait_until is_halted $to
    kill_hard $from
    if ((status == 0)); then kill -CONT "${running[$to]}"; else lose_qemu $to; fi
    start_daemon $from
    expect $status "" on $from task wait "$task"
    wait_until shares fast a b
done
check grep "lost its memory" last.err
was_restarted_on b

echo "# the destination dies"
hold a dest.STARTING b migrate web a
power_off a
ends 4 "has not confirmed"
wait_until runs_on b web
