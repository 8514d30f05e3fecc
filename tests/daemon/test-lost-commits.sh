#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host dies with a destroyed journal.  Its guest fails over by the twin.  If that is destroyed
# too, the host is recovered all the same, and only its guests are in doubt.
source "$(dirname "$0")/../rig/rig.sh"

# number_at OFFSET: 8 bytes of the LUN.
number_at() { echo $(($(od -An -td8 -N8 -j "$1" fast.lun))); }
destroy() { dd if=/dev/zero of=fast.lun bs=1M seek=$(($1 >> 20)) count=4 conv=notrunc status=none; }

doubted_are() {
    [[ $(get '[.alarm_details[] | select(.kind == "guest.in_doubt").values
        | "\(.guest):\(.cause)"] | unique | join(" ")' a status) == "$1" ]]
}

# write_and_die: sets journal and twin to those of b, which nobody recovers before a is back.
write_and_die() {
    local slot=0 end
    shut_down a
    scribble b/fast/vms/web/disk0.img 0 1024
    sync b/fast/vms/web/disk0.img
    cp b/fast/vms/web/disk0.img flushed
    [[ $(get .state.host b volume debug "$dir/fast.lun" SLOT 0) == b ]] || slot=1
    journal=$(get .state.journal_offset b volume debug "$dir/fast.lun" SLOT $slot)
    power_off b

    end=$(number_at $(((3 << 20) + slot * 4096 + 32)))
    ((end < 0)) || fail "the BEAT does not name the journal's end"
    twin=$(number_at $((journal + 4096 + $(number_at $((journal + 72))) % (1023 * 4096) + 144)))
    ((twin > 0)) || fail "the journal has no twin"
}

rig_profile=fast
cluster lab a b
volume fast a b --size 512M
stopped_guest a mail --volume fast
running_guest b web --volume fast

write_and_die
destroy "$journal"
power_on a fast
wait_until runs_on a web
same_file flushed a/fast/vms/web/disk0.img
check doubted_are ""

power_on b fast
wait_until shares fast a b
expect 0 "" a stop web
expect 0 "" b start web --on b
write_and_die
destroy "$journal"
destroy "$twin"
power_on a fast
wait_until doubted_are web:journal
expect 0 "" a start mail
! runs_on a web || fail "a guest in doubt has started by itself"

expect 0 "" a accept web
wait_until runs_on a web
