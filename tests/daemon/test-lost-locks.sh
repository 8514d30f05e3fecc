#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Damaged lock records are rewritten while the volume is mounted, so guests migrate and fail over.
source "$(dirname "$0")/../rig/rig.sh"

# An inode's number is the block of its lock record.
block_of() { stat -c %i "$1"; }
overwrite() { dd if="$1" of=fast.lun seek="$2" bs=4096 count=1 conv=notrunc status=none; }
is_record() { [[ $(od -An -tx1 -j $(($1 * 4096)) -N 7 fast.lun) == " 42 74 6c 6b 01 00 03" ]]; }

case_file() {
    local block
    echo kept >a/fast/note
    block=$(block_of a/fast/note)
    overwrite /dev/urandom "$block"
    is "$(cat b/fast/note)" kept

    # Now no host holds it.
    overwrite /dev/zero "$block"
    echo more >>b/fast/note
    is "$(xargs <a/fast/note)" "kept more"
}

case_running_guest() {
    local run disk
    running_guest a web
    run=$(block_of a/fast/vms/web/run.json)
    disk=$(block_of a/fast/vms/web/*.img)

    overwrite /dev/zero "$run"
    overwrite /dev/urandom "$disk"
    expect 0 "" a migrate web b
    wait_until runs_on b web

    overwrite /dev/urandom "$run"
    wait_until is_record "$run"
    power_off b
    wait_until runs_on a web

    power_on b fast
    wait_until shares fast a b
    expect 0 "" a stop web
}

# A guest that release 0.6.0 has stopped has no copy of its desired state.
case_stopped_guest() {
    local run
    running_guest a idle
    run=$(block_of a/fast/vms/idle/run.json)
    expect 0 "" a stop idle
    check python3 -c 'import os, sys; os.removexattr(*sys.argv[1:])' \
        b/fast/vms/idle/run.json trusted.botella.wanted
    unmount_volume b fast
    mount_volume b fast

    overwrite /dev/urandom "$run"
    expect 1 "DAMAGED" b volume scrub fast
    wait_until has_alarm b volume.damaged
    expect 0 "" b start idle
    expect 0 "" b stop idle
    expect 0 "none is damaged" b volume scrub fast
    wait_until no_alarm b volume.damaged
}

# No failover plan outlasts the failure of all hosts.
case_power_cut() {
    local wanted unwanted
    running_guest b wanted
    running_guest b unwanted
    expect 0 "" b stop unwanted
    wanted=$(block_of b/fast/vms/wanted/run.json)
    unwanted=$(block_of b/fast/vms/unwanted/run.json)

    power_off a
    power_off b
    overwrite /dev/zero "$wanted"
    overwrite /dev/urandom "$unwanted"
    power_on a fast
    wait_until runs_on a wanted
    expect 0 "none is damaged" a volume scrub fast
    wait_until state_is a unwanted stopped

    expect 0 "" a stop wanted
    power_on b fast
    wait_until shares fast a b
}

case_dead_host() {
    local run
    running_guest b hit
    running_guest b spared
    run=$(block_of b/fast/vms/hit/run.json)
    wait_until holds '.hosts[0].guests | length == 2' a failover plan b

    power_off b
    overwrite /dev/zero "$run"
    wait_until runs_on a spared
    wait_until runs_on a hit
    expect 0 "none is damaged" a volume scrub fast

    power_on b fast
    wait_until shares fast a b
}

# The slots are lost too, also those that were never used.
case_wiped_start() {
    volume wiped a b --size 8G
    running_guest a first --volume wiped
    running_guest b second --volume wiped
    echo kept >a/wiped/note
    expect 0 "none is damaged" a volume scrub wiped
    sleep 12 # for a checkpoint, and a scan of all slots

    dd if=/dev/zero of=wiped.lun bs=1M count=10 conv=notrunc status=none
    wait_until grep -x kept b/wiped/note
    expect 0 "" a volume scrub wiped --json
    result '.[0] | .damaged == 0 and .undecided == 0 and .healed > 0 and .blocks > 50'

    wait_until alarm_says a "guest second: its data may be wrong, as a part of its LUN"
    expect 0 "" a volume accept wiped --yes
    power_off b
    wait_until runs_on a second
    expect 0 "" a stop first
    expect 0 "" a stop second
    unmount_volume a wiped
    power_on b fast
    wait_until shares fast a b
}

# The STATE of another slot is not repaired.  It must not make a scrub or a stop wait for ever.
case_with_a_damaged_slot() {
    volume stuck a
    running_guest a third --volume stuck
    local folder
    folder=$(block_of a/stuck/vms)
    mount_volume b stuck
    mkdir b/stuck/vms/moves-the-lock
    unmount_volume b stuck

    dd if=stuck.lun of=stuck.lun bs=4096 skip=514 seek=515 count=1 conv=notrunc status=none
    wait_until has_alarm a volume.slot_damaged
    dd if=/dev/zero of=stuck.lun bs=4096 seek="$folder" count=2 conv=notrunc status=none
    expect 1 "" a volume scrub stuck --json
    result '.[0].undecided == 0'

    expect 1 "it is off" timeout 200 "$builddir/cli/botella" stop third --root "$dir/a"
    check grep "slot 3 has not agreed.*damaged too" mount-a-stuck.log
    unmount_volume a stuck
}

cluster lab a b
volume fast a b
run_cases
