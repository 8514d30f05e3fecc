#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A LUN stays reserved while nobody has it mounted, and a volume that is fenced by time is not
# mounted for writing without a watchdog.  No watchdog is ever opened here.
source "$(dirname "$0")/../rig/rig.sh"
cluster lab a

reserved_is() { assert ".reserved == $2" a volume reservations "$dir/$1.lun"; }

case_reserved() {
    volume idle a --size 1G --profile fast
    unmount_volume a idle
    reserved_is idle true

    echo "# tools write to it, and leave it reserved"
    dd if=/dev/zero of=idle.lun bs=4k count=1 conv=notrunc status=none
    expect 1 repaired "$builddir/fsck.botella" -p idle.lun
    truncate -s 2G idle.lun
    check a volume grow "$dir/idle.lun"
    check a volume resign "$dir/idle.lun" --force --label idle --yes
    check "$builddir/fsck.botella" -n idle.lun
    assert '.reserved and (.keys | length == 1)' a volume reservations "$dir/idle.lun"

    echo "# mkfs does not take its key for a user of the LUN"
    truncate -s 0 idle.lun
    truncate -s 1G idle.lun
    check "$builddir/mkfs.botella" -q -L new --slots 4 idle.lun
    reserved_is idle false
}

case_retired() {
    volume gone a --size 1G --profile fast
    wait_until a volume retire gone --dry-run
    check a volume retire gone --yes
    assert '(.reserved | not) and .keys == []' a volume reservations "$dir/gone.lun"
}

# mount_timed OPTIONS: as on a host where nothing chooses a watchdog.
mount_timed() {
    env -u BOTELLA_WATCHDOG "$builddir/mount.botella" "$dir/timed.lun" "$dir/timed" \
        -o "host=x,hostid=00000000-0000-4000-8000-00000000000b,run-dir=$dir/timed-run,$1"
}

case_watchdog() {
    mkdir timed
    truncate -s 1G timed.lun
    check "$builddir/mkfs.botella" -q -L timed --slots 4 --fence time timed.lun

    expect 32 "writing needs a watchdog" mount_timed rw
    expect 32 "is not a watchdog device" mount_timed watchdog=/dev/null
    ! mountpoint -q timed || fail "it is mounted without a watchdog"

    check mount_timed ro
    wait_until umount timed
    wait_until mount_timed watchdog=off
    check touch timed/file
    wait_until umount timed
}

run_cases retired reserved watchdog
