#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# fsck.botella writes no plan that is out of date: the volume is used while it asks for consent.
# shellcheck disable=SC2317 # try calls the functions
: "${builddir:?}"
command -v script >/dev/null || exit 77

# repair_after COMMAND...: damages a superblock copy, and runs the command before it answers "y".
repair_after() {
    dd if=/dev/zero of="$lun" bs=4096 seek=256 count=1 conv=notrunc status=none
    : >"$work/said"
    # shellcheck disable=SC2094 # the answer waits for the question
    {
        wait_for grep -q 'y/N' "$work/said" >&2
        "$@" >&2
        echo y
        wait_for grep -q 'repaired' "$work/said" >&2
        echo # the terminal stays open until its output has been read
    } | script -qfc "'$builddir/fsck.botella' '$lun'; read -r _" /dev/null >"$work/said"
    cat "$work/said"
}

mount_and_write() {
    up a
    echo kept >"$work/a/file"
}
mount_and_leave() {
    mount_and_write
    umount "$work/a"
}
format_again() { "$builddir/mkfs.botella" -q -f -L other --slots 2 --profile fast "$lun"; }

an_unused_volume_is_repaired() {
    repair_after true
    "$builddir/fsck.botella" -n "$lun"
}

no_repair_after() {
    repair_after "$1"
    grep -q "mounted or changed during the check" "$work/said"
    mountpoint -q "$work/a" || up a
    [[ $1 == format_again || $(<"$work/a/file") == kept ]]
}

all_tests() {
    try an_unused_volume_is_repaired
    try no_repair_after mount_and_write
    try no_repair_after mount_and_leave
    try no_repair_after format_again
}

# shellcheck source=tests/vmfs/mounts.sh
source "$(dirname "$0")/mounts.sh"
