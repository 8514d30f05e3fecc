#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Damaged metadata is restored from its mirror while a guest runs, and the administrator is told.
source "$(dirname "$0")/../rig/rig.sh"

inode_block() { echo $(($(stat -c %i "$1") + 1)); }
zero() { dd if=/dev/zero of=fast.lun bs=4096 seek="$1" count=1 conv=notrunc status=none; }
is_intact() { [[ $(dd if=fast.lun bs=4096 skip="$1" count=1 status=none | head -c 4) == VMfs ]]; }

case_a_guest_migrates_and_is_healed() {
    local block
    running_guest b web
    block=$(inode_block b/fast/vms/web/disk0*)
    expect 0 "none is damaged" a volume scrub fast
    wait_until is_intact "$block"

    # Only the host of a running guest may write its blocks.
    zero "$block"
    expect 1 "in use on another host" a volume scrub fast
    wait_until has_alarm a volume.damaged
    expect 0 "all damage is repaired" b volume scrub fast
    check is_intact "$block"
    wait_until has_alarm b volume.healed

    expect 0 "none is damaged" a volume scrub fast
    expect 0 "none is damaged" b volume scrub fast
    wait_until no_alarm a volume.damaged
    wait_until no_alarm b volume.healed

    zero "$block"
    expect 0 "" b migrate web a
    wait_until is_intact "$block"
    check runs_on a web
}

case_the_start_of_the_lun_heals() {
    dd if=/dev/zero of=fast.lun bs=1M seek=6 count=2 conv=notrunc status=none
    wait_until is_intact $((6 * 256))
    wait_until is_intact $((7 * 256 + 1))
    wait_until holds 'any(.alarms[]; .kind == "volume.healed")' a alarm ls
}

case_an_old_volume_gets_a_mirror() {
    local block
    volume old a b --disable metadata-mirror --disable gpt
    echo kept >a/old/note
    expect 0 "one copy" a volume show old
    block=$(inode_block a/old/note)
    wait_until holds '.metadata_mirror and .upgrade == null' a volume show old
    expect 0 "mirrored" a volume show old
    assert '.[0] | .unmirrored == 0 and .partition_table == "whole"' a volume scrub old

    unmount_volume a old
    unmount_volume b old
    dd if=/dev/zero of=old.lun bs=4096 seek="$block" count=1 conv=notrunc status=none
    expect 4 "mirror is intact" "$builddir/fsck.botella" -n "$dir/old.lun"
    mount_volume b old
    is "$(cat b/old/note)" kept
}

case_fsck_adds_a_mirror_too() {
    volume idle --disable metadata-mirror
    expect 0 "is enabled" "$builddir/fsck.botella" -p --enable metadata-mirror "$dir/idle.lun"
    expect 0 "is enabled" "$builddir/fsck.botella" -p --enable metadata-mirror "$dir/idle.lun"
    mount_volume a idle
    assert .metadata_mirror a volume show idle
    expect 8 "mounted" "$builddir/fsck.botella" -p --enable metadata-mirror "$dir/idle.lun"
}

cluster lab a b
volume fast a b
run_cases
