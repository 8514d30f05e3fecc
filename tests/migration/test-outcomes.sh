#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What a migration reports if a QEMU, a botellad or a host fails at the last step of the hand-over.
source "$(dirname "$0")/../rig/rig.sh"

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
halt_at b dest.ACCEPTING a migrate web b
lose_qemu b web
answers_with 1 "lost its memory"
was_restarted_on b
halt_at a dest.STARTING b migrate web a
lose_qemu a web
answers_with 1 "lost its memory"
was_restarted_on a

echo "# the same for a paused guest, which gets no command to continue"
check a pause web
halt_at b dest.STARTING a migrate web b
lose_qemu b web
answers_with 1 "lost its memory"
was_restarted_on b
check b stop web
check a start web --on a

echo "# an evacuation and a drain do not count such a guest as migrated"
halt_at b dest.STARTING a evacuate a --json
lose_qemu b web
answers_with 1 '"interrupted"'
was_restarted_on b
check a host maintenance a off
halt_at a dest.STARTING b host drain
lose_qemu a web
answers_with 1 "did not migrate live"
was_restarted_on a
check b host undrain

echo "# a restarted botellad of the destination confirms the outcome"
halt_at b dest.STARTING a migrate web b
qemu=$(qemu_of b web)
restart_daemon b
answers_with 0 "migrated from a to b"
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
    if ((status == 0)); then kill -CONT "${running[$to]}"; else lose_qemu $to web; fi
    start_daemon $from
    expect $status "" on $from task wait "$task"
    wait_until shares fast a b
done
check grep "lost its memory" last.err
was_restarted_on b

echo "# the destination dies"
halt_at a dest.STARTING b migrate web a
power_off a
answers_with 4 "has not confirmed"
wait_until runs_on b web
