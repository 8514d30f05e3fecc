#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Follows the runbook "An array snapshot was reverted".
source "$(dirname "$0")/../rig/rig.sh"

supervised=1
mount_options=rejoin

set_frozen() { echo "$1" | tee "$BOTELLA_SANDBOX"/{a,b}/cgroup.freeze >/dev/null; }
is_frozen() { grep -qx 'frozen 1' "$BOTELLA_SANDBOX/$1/cgroup.events"; }

# A process that waits for an answer of its frozen mount.botella cannot be frozen, so that takes
# another attempt.
try_to_freeze() {
    set_frozen 1
    for _ in {1..20}; do
        is_frozen a && is_frozen b && return
        sleep 0.02
    done
    set_frozen 0
    return 1
}

# copy_lun FROM TO: no host does I/O meanwhile, as an array does it in one step.
copy_lun() {
    wait_until try_to_freeze
    cp --sparse=always "$1" "$2"
    set_frozen 0
}

save() { dd of="$2" conv=fsync status=none <<<"$1"; }
has_ended() { [[ ! -e /proc/$1 ]]; }

# Only a STATE still tells of the revert if a heartbeat was in flight.  A restart changes it at
# once, which a mount otherwise does every 30 s.
change_states() {
    expect 0 "" a volume restart fast
    expect 0 "" b volume restart fast
}

# The rig has no umount helper, which would wait for the daemon.
unmount_on() {
    local daemon
    daemon=$(get '.[0].pid' on "$1" volume ls)
    unmount_volume "$1" fast
    wait_until has_ended "$daemon"
}

unmount_all() {
    unmount_on a
    unmount_on b
}

revert_check_and_mount() {
    cp --sparse=always snapshot fast.lun
    "$builddir/fsck.botella" -y "$dir/fast.lun" || is $? 1
    expect 0 "clean" "$builddir/fsck.botella" -n "$dir/fast.lun"
    mount_volume a fast
    mount_volume b fast
    wait_until shares fast a b
    is "$(cat b/fast/note)" before
    wait_until has_alarm a volume.reverted
}

accept() {
    assert .reverted b volume accept fast --yes
    wait_until no_alarm a volume.reverted
}

case_while_mounted() {
    local host qemu
    running_guest a web shutdown.timeout=1s
    save before a/fast/note
    copy_lun fast.lun snapshot
    save after b/fast/note
    change_states
    qemu=$(qemu_of a web)

    copy_lun snapshot fast.lun
    for host in a b; do
        wait_until holds 'any(.alarm_details[]; .kind == "volume.lost" and
            (tostring | contains("\"code\":\"BOT_EREVERTED\"")))' on $host status
        check alarm_says $host "the LUN has gone back in time"
        assert '.[0] | .lost.code == "BOT_EREVERTED" and .rejoin == null' on $host volume ls
        expect 0 "not mounted again automatically" on $host events
    done
    wait_until has_ended "$qemu"

    sleep 3 # botellad would have replaced the mount by now
    expect 1 "" cat a/fast/note
    expect 0 "An array snapshot was reverted" a volume show fast

    unmount_all
    expect 0 "" a volume reservations "$dir/fast.lun" --clear --yes
    revert_check_and_mount
    wait_until no_alarm a volume.lost
    wait_until has_alarm a guest.in_doubt
    check state_is a web stopped
    accept
    wait_until state_is a web running
    expect 0 "" a stop web
}

case_safely() {
    save before a/fast/note
    copy_lun fast.lun snapshot
    save after b/fast/note

    unmount_all
    revert_check_and_mount
    check no_alarm a volume.lost
    accept
}

# The next daemon has the caches of the last one, but none of its heartbeats.
case_between_daemons() {
    local supervisor daemon
    save before a/fast/note
    copy_lun fast.lun snapshot
    unmount_on b
    sleep 1 # several heartbeats, which the flush covers
    save after a/fast/note
    sleep 1

    supervisor=$(get '.[0].supervisor' a volume ls)
    daemon=$(get '.[0].pid' a volume ls)
    stop_daemon a
    kill -STOP "$supervisor"
    kill -KILL "$daemon"
    cp --sparse=always snapshot fast.lun
    kill -CONT "$supervisor"

    wait_until has_ended "$supervisor"
    cmp snapshot fast.lun || fail "the next daemon has written to the reverted LUN"

    umount -l a/fast
    start_daemon a
    expect 0 "" a volume reservations "$dir/fast.lun" --clear --yes
    revert_check_and_mount
    accept
}

cluster lab a b
volume fast a b --size 256M --profile fast
run_cases
