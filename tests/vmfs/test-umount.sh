#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# umount and remount,ro return when everything is durable; a mount waits for the previous daemon.
# shellcheck disable=SC2317 # try calls the functions
: "${builddir:?}"

# With this option the daemon needs noticeable time to leave the volume.
slow=debug-filter=delay:10

# Writes a file, runs the command, then kills the daemon and its keeper at once.
write_then_kill_after() {
    local pids
    pids="$(keeper a) $(daemon a)"
    echo kept >"$work/a/file"
    "$@"
    # shellcheck disable=SC2086 # two words
    kill -9 $pids 2>/dev/null || true
}

is_kept() {
    up a "$@"
    [[ $(<"$work/a/file") == kept ]]
    umount "$work/a"
}

umount_leaves_the_volume() {
    up a "$slow"
    write_then_kill_after umount "$@" "$work/a/"
    "$builddir/fsck.botella" --json "$lun" | grep '"journals_replayed": 0' # no active slot
    is_kept ro                                                             # replays no journal
}

umount_in_a_given_namespace() { umount_leaves_the_volume -N "/proc/$$/ns/mnt"; }

# Nobody serves this mount, so any access to it would block.
other_fuse_filesystems_are_not_accessed() {
    exec 8<>/dev/fuse
    mount -i -t fuse.other -o fd=8,rootmode=40000,user_id=0,group_id=0 other "$work/a"
    timeout -s KILL 20 umount -c "$work/a"
    is_unmounted
}

umount_of_a_bind_mount_syncs() {
    up a "$slow"
    mount --bind "$work/a" "$work/b"
    write_then_kill_after timeout 20 umount "$work/b"
    umount "$work/a" # its daemon is dead
    is_kept
}

umount_reports_a_busy_mount() {
    local status=0
    up a
    exec 8>"$work/a/file"
    umount "$work/a" 2>"$work/error" || status=$?
    ((status == 32))
    grep busy "$work/error"
    exec 8>&-
    umount "$work/a"
}

umount_while_in_use() {
    { { sleep 1 && echo late && sleep 0.5; } & } >"$work/b/late"
    umount "$work/b" 2>"$work/error"
}

umount_waits_for_a_brief_user() {
    up a
    mount --bind "$work/a" "$work/b"
    write_then_kill_after umount_while_in_use
    [[ ! -s $work/error ]]
    umount "$work/a"
    up a
    [[ $(<"$work/a/late") == late ]]
}

is_unmounted() { ! grep -q " $work/a " /proc/self/mountinfo; }

umount_reports_a_killed_daemon() {
    local pids umount status=0
    up a debug-filter=delay:30
    pids="$(keeper a) $(daemon a)"
    echo kept >"$work/a/file"
    umount "$work/a" 2>"$work/error" &
    umount=$!
    until is_unmounted; do kill -0 "$umount"; done
    # shellcheck disable=SC2086 # two words
    kill -9 $pids
    wait "$umount" || status=$?
    ((status == 32))
    grep 'mount.botella was killed' "$work/error"
}

mount_waits_for_the_previous_daemon() {
    up a "$slow"
    echo kept >"$work/a/file"
    umount -i "$work/a"
    is_kept
}

lazy_umount_does_not_wait() {
    up a
    kill -STOP "$(daemon a)"
    timeout -s KILL 20 umount -cl "$work/a"
}

remount_read_only_syncs() {
    up a "$slow"
    mount -o remount,ro "$work/a"
    fails touch "$work/a/file"
    mount -o remount,rw "$work/a"
    write_then_kill_after mount -o remount,ro "$work/a"
    umount "$work/a"
    is_kept
}

all_tests() {
    try umount_leaves_the_volume
    try umount_leaves_the_volume -c
    try umount_in_a_given_namespace
    try other_fuse_filesystems_are_not_accessed
    try umount_of_a_bind_mount_syncs
    try umount_reports_a_busy_mount
    try umount_waits_for_a_brief_user
    try umount_reports_a_killed_daemon
    try mount_waits_for_the_previous_daemon
    try lazy_umount_does_not_wait
    try remount_read_only_syncs
}

# shellcheck source=tests/vmfs/mounts.sh
source "$(dirname "$0")/mounts.sh"
