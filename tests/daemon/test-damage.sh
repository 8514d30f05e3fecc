#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Known damage is an alarm, the failover plan shows it, and the procedure in storage.md clears it.
source "$(dirname "$0")/../rig/rig.sh"

states=512  # the block of the first STATE
super=1536  # the second copy of the superblock

# copy_block FROM BLOCK TO BLOCK
copy_block() { dd if="$1" skip="$2" of="$3" seek="$4" bs=4096 count=1 conv=notrunc status=none; }
zero() { copy_block /dev/zero 0 fast.lun "$1"; }
# No host overwrites the superblock of another volume, which a misdirected write has left.
spoil_super() { copy_block other.lun $super fast.lun $super; }
slot_of() { get '.[0].self.slot' on "$1" volume ls; }
plan_says() { holds ".hosts[0].guests[0] | $1" a failover plan b; }

repair() {
    unmount_volume a fast
    unmount_volume b fast
    expect 0 "" a volume reservations "$dir/fast.lun" --clear --yes
    expect 1 "" "$builddir/fsck.botella" -y "$dir/fast.lun"
    mount_volume a fast
    mount_volume b fast
    wait_until shares fast a b
    expect 0 "none is damaged" a volume scrub fast
}

is_state() { cmp -s -n 4 -i $(((states + $1) * 4096)):0 fast.lun <(echo BtSt); }

case_repaired_while_mounted() {
    local slot
    slot=$(slot_of b)
    zero $((states + slot))
    wait_until is_state "$slot"

    unmount_volume b fast
    wait_until holds ".[0].slots[$slot].state == \"free\"" a volume ls
    zero $((states + slot))
    wait_until is_state "$slot"
    mount_volume b fast
    is "$(slot_of b)" "$slot"

    wait_until no_alarm a volume.slot_damaged
    expect 0 "none is damaged" a volume scrub fast
}

case_dead_host() {
    local slot
    running_guest b db shutdown.timeout=1s
    slot=$(slot_of b)
    power_off b
    zero $((states + slot))
    wait_until runs_on a db

    expect 0 "" a stop db
    power_on b fast
    wait_until shares fast a b
}

# No host overwrites the STATE of another slot, which a misdirected write has left.
case_free_slot() {
    copy_block fast.lun $((states + 2)) fast.lun $((states + 3))
    wait_until has_alarm a volume.slot_damaged
    check alarm_says a "slot 3"

    repair
    wait_until no_alarm a volume.slot_damaged
}

case_own_slot() {
    echo kept >b/fast/note
    copy_block fast.lun $((states + 3)) fast.lun $((states + $(slot_of b)))
    wait_until has_alarm b volume.slot_damaged

    # It still gets the locks that another host has.
    echo more >a/fast/other
    is "$(timeout 120 cat b/fast/other)" more

    repair
    wait_until no_alarm b volume.slot_damaged
    is "$(cat a/fast/note)" kept
}

case_plan() {
    local block=$((states + $(slot_of b)))
    running_guest b web
    wait_until plan_says '.to == "a" and .risk == null'

    # A misdirected write leaves the STATE of another slot, which no host overwrites.
    copy_block fast.lun $block saved 0
    copy_block fast.lun $((states + 3)) fast.lun $block
    wait_until alarm_says a "host b cannot fail over"
    wait_until plan_says '.to == null and (.why | contains("damaged"))'
    copy_block saved 0 fast.lun $block
    wait_until no_alarm a volume.slot_damaged
    wait_until plan_says '.to == "a"'

    spoil_super
    expect 1 "DAMAGED" b volume scrub fast
    wait_until has_alarm b volume.damaged
    wait_until plan_says '.to == "a" and (.risk | contains("damaged"))'
    expect 0 "" b stop web
    repair
    wait_until no_alarm b volume.damaged
}

# mirror_of BLOCK: the other block whose header has that number.
mirror_of() {
    # shellcheck disable=SC2016 # for perl
    perl -e 'open my $lun, "<", "fast.lun" or die;
        for (my $at = 0; $at = sysseek $lun, $at, 3; $at += 4096) {
            sysread $lun, my $header, 16;
            my ($magic, $block) = unpack "a4 x4 Q<", $header;
            print $at / 4096 if $magic eq "VMfs" && $block == $ARGV[0] && $at / 4096 != $block;
        }' "$1"
}

case_read() {
    local block mirror
    echo data >a/fast/file
    block=$(($(stat -c %i a/fast/file) + 1))
    unmount_volume a fast
    mount_volume a fast

    copy_block fast.lun $block saved 0
    mirror=$(mirror_of $block)
    copy_block fast.lun "$mirror" saved 1
    zero $block
    zero "$mirror"
    expect 1 "" cat a/fast/file
    wait_until has_alarm a volume.damaged

    copy_block saved 0 fast.lun $block
    copy_block saved 1 fast.lun "$mirror"
    expect 0 "none is damaged" a volume scrub fast
    wait_until no_alarm a volume.damaged
}

case_schedule() {
    expect 2 "unit" a volume scrub fast --every 7
    assert '.[0].every_s == 604800' a volume scrub fast
    assert '.[0].every_s == 2' a volume scrub fast --every 2s

    # Nobody asks for the scrubs that raise and clear this alarm.
    copy_block fast.lun $super saved 0
    spoil_super
    wait_until has_alarm a volume.damaged
    copy_block saved 0 fast.lun $super
    wait_until no_alarm a volume.damaged
    wait_until holds '.[0].clean_s > 0' b volume scrub fast

    unmount_volume a fast
    mount_volume a fast
    assert '.[0] | .every_s == 2 and .clean_s > 0' a volume scrub fast
    assert '.[0].every_s == 0' a volume scrub fast --every 0
}

cluster lab a b
volume fast a b
volume other
run_cases
