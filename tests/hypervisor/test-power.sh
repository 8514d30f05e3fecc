#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What a change of a guest's power state reports if its QEMU or its volume fails at the last step.
source "$(dirname "$0")/../rig/rig.sh"

# with_dead_qemu VERB: the QEMU of web has died, and botellad has yet to notice.
with_dead_qemu() {
    halt_at a guest.wish a "$1" web
    lose_qemu a web
}
has_booted() { (($(grep -c booted "$(console_log a polite)") >= $1)); }

cluster lab a b --zone z --profile fast
volume fast a b
stopped_guest a web shutdown.timeout=1s
stopped_guest a polite
as --32 -o button.o "$srcdir/tests/hypervisor/button.s"
objcopy -O binary -j .text button.o button
dd if=button of=a/fast/vms/polite/disk0.img conv=notrunc,fsync status=none
settle_locks

case_a_guest_obeys() {
    check a start polite
    wait_until has_booted 1
    assert '.state == "running"' a reboot polite
    wait_until has_booted 2
    assert '.state == "running"' a reset polite
    wait_until has_booted 3
    assert '.state == "stopped" and .warning == null' a shutdown polite --force
}

case_a_guest_ignores_the_button() {
    check a start web
    expect 1 "did not power off in time" a shutdown web
    check a pause web
    assert '.state == "running"' a resume web
    expect 0 "power was cut" a shutdown web --force
}

case_drain() {
    running_guest a pinned migrate=off
    halt_at a guest.wish a host drain --no-suspend --json
    lose_qemu a pinned
    answers_with 0 ""
    check jq -e '.shut_down == [] and .power_cut[0].guest == "pinned"' < <(grep '^[{} ]' held.out)
    check a host maintenance a off
}

case_pause_and_resume() {
    check a start web
    with_dead_qemu pause
    answers_with 1 "lost its memory"
    wait_until state_is a web paused
    with_dead_qemu resume
    answers_with 1 "lost its memory"
    check a stop web
}

case_reboot() {
    check a start web
    with_dead_qemu reboot
    answers_with 1 "lost its memory"
    check a stop web
}

case_reset() {
    check a start web
    with_dead_qemu reset
    answers_with 1 "lost its memory"
    check a stop web
}

case_shutdown() {
    check a start web
    with_dead_qemu shutdown
    answers_with 1 "before it had powered off"
    check state_is a web stopped
}

case_saved_memory_is_discarded() {
    check a start web
    check a suspend web
    halt_at b start.read a resume web --on b
    check a stop web
    kill -CONT "${running[b]}"
    answers_with 1 "booted from its disks"
    check b stop web
}

case_saved_memory_is_lost() {
    check a start web
    check a suspend web
    halt_at a memory.loaded a resume web --on a
    lose_qemu a web
    answers_with 1 "saved memory may be gone"
}

case_volume_is_lost() {
    check a start web --on a --discard-memory
    halt_at a guest.wish a stop web
    kill_hard mount-a-fast
    kill -CONT "${running[a]}"
    answers_with 1 "may be started again"
    wait_until runs_on b web
}

run_cases
