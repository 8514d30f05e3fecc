#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# QEMU's image locks hold between hosts, and plain QEMUs can migrate between two mounts.
# shellcheck disable=SC2317 # try calls the functions
for program in qemu-io qemu-img qemu-system-x86_64 socat; do
    command -v "$program" >/dev/null || { echo "SKIP: no $program"; exit 77; }
done

both_up() {
    trap 'jobs -p | xargs -r kill -9 2>/dev/null || true' EXIT # also lists jobs that have ended
    up a "$@"
    up b "$@"
    qemu-img create -q -f qcow2 "$work/a/image" 64M
}

# hold HOST [OPTION...]: keeps the image open until release.
hold() {
    rm -f "$work/commands" "$work/held"
    mkfifo "$work/commands"
    qemu-io -t none "${@:2}" "$work/$1/image" <"$work/commands" >"$work/held" &
    holder=$!
    exec 8>"$work/commands"
    wait_for grep -qs 'qemu-io>' "$work/held"
}

release() {
    exec 8>&-
    wait "$holder"
}

writes() { qemu-io -t none -c 'write -P 7 0 64k' "$work/$1/image"; }

refused() {
    fails "$@" 2>"$work/error"
    grep 'Failed to get .*"write" lock' "$work/error"
}

a_writer_excludes_other_hosts() {
    both_up "$@"
    hold a
    refused writes b
    refused qemu-img info "$work/b/image"
    refused writes a
    qemu-img info -U "$work/b/image"
    release
    writes b
    qemu-img check "$work/a/image"
}

readers_share_and_exclude_writers() {
    both_up
    hold a -r
    qemu-img info "$work/b/image"
    refused writes b
    kill -9 "$holder" # the locks end with the process
    fails wait "$holder"
    writes b
}

locks_survive_a_restart_of_the_daemon() {
    both_up
    hold a
    kill -9 "$(daemon a)"
    stat "$work/a/image"
    refused writes b
    release
    writes b
}

other_ranges_exclude_other_hosts() {
    local lock='import fcntl, sys
with open(sys.argv[1], "a") as here, open(sys.argv[2], "a") as there:
    fcntl.lockf(here, fcntl.LOCK_EX)
    fcntl.lockf(there, fcntl.LOCK_EX | fcntl.LOCK_NB)'
    both_up "$@"
    fails python3 -c "$lock" "$work"/{a,b}/image 2>"$work/error"
    grep BlockingIOError "$work/error"
}

local_locks_stay_on_their_host() {
    fails up a local-locks,range-locks
    both_up local-locks
    hold a -r
    refused writes a
    writes b
    release
}

# machine HOST [OPTION...]
machine() {
    rm -f "$work/$1.monitor"
    qemu-system-x86_64 -M q35 -accel tcg -m 16 -nodefaults -display none \
        -drive "file=$work/$1/image,format=qcow2,if=virtio,cache=none,id=disk" \
        -monitor "unix:$work/$1.monitor,server=on,wait=off" "${@:2}" &
    wait_for says "$1" 'info status' 'VM status'
}

# says HOST COMMAND PATTERN
says() {
    local reply
    reply=$(socat -t 5 - "UNIX:$work/$1.monitor" <<<"$2" 2>/dev/null) && [[ $reply == *"$3"* ]]
}

live_migration_hands_the_image_over() {
    both_up
    machine a
    says a 'qemu-io disk "write -P 9 1M 64k"' ''
    machine b -incoming "unix:$work/migration"
    refused writes b
    says a "migrate -d unix:$work/migration" ''
    wait_for says a 'info migrate' 'status: completed'
    wait_for says b 'info status' 'running'
    refused writes a
    says b 'qemu-io disk "write -P 10 2M 64k"' ''
    says a quit ''
    says b quit ''
    wait
    qemu-io -c 'read -P 9 1M 64k' -c 'read -P 10 2M 64k' "$work/a/image"
    qemu-img check "$work/a/image"
}

all_tests() {
    try a_writer_excludes_other_hosts
    try other_ranges_exclude_other_hosts
    try other_ranges_exclude_other_hosts range-locks
    try readers_share_and_exclude_writers
    try locks_survive_a_restart_of_the_daemon
    try local_locks_stay_on_their_host
    try live_migration_hands_the_image_over
}

# shellcheck source=tests/vmfs/mounts.sh
source "$(dirname "$0")/mounts.sh"
