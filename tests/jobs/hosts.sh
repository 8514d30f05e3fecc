# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables of tests/cli/common.sh
# Hosts a, b, ... with a botellad each and one volume on a file, in a network namespace.

# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/../cli/mounts.sh"

on() { "$builddir/cli/botella" "$2" "${@:3}" --root "$dir/$1"; }
a() { on a "$@"; }
b() { on b "$@"; }

is() { [[ $1 == "$2" ]] || fail "expected <$1>, got <$2>"; }

start_daemon() {
    "$builddir/daemon/botellad" --root "$dir/$1" --stderr >>"$dir/$1.log" 2>&1 &
    running[$1]=$!
    wait_until on "$1" status
}

has_volume() {
    on "$1" status --json | jq -e '.host as $h | .cluster_volumes[0].hosts | index($h)'
}

mount_volume() {
    local root=$dir/$1 id
    id=$(sed -n 's/^uuid = //p' "$root/etc/botella/botella.conf")
    mkdir -p "$root/volume"
    "$builddir/mount.botella" "$dir/lun" "$root/volume" -F \
        -o "host=$1,hostid=$id,zone=here,run-dir=$root/run/botella" 2>"$dir/mount-$1.log" &
    running[mount-$1]=$!
    wait_until mountpoint -q "$root/volume"
    wait_until has_volume "$1"
}

first_host() {
    a init bottle --name a --address 127.0.86.1 --listen 127.0.86.1 --port "$port" --zone here \
        >/dev/null
    truncate -s 1G "$dir/lun"
    "$builddir/mkfs.botella" -q -L here --zone here "$dir/lun"
    mkdir "$dir/target"
    start_daemon a
    mount_volume a
}

second_host() {
    b join "$(a join --token --zone here 2>/dev/null)" --name b --address 127.0.86.2 \
        --listen 127.0.86.2 >/dev/null
    start_daemon b
    mount_volume b
}

# write_hook NAME: a script from standard input.
write_hook() {
    { echo '#!/bin/bash' && cat; } >"$dir/$1"
    chmod 755 "$dir/$1"
}

has_alarm() { grep -qF -- "$2" <(on "$1" status --json | jq -r '.alarms[]'); }
no_alarm() { on "$1" status >/dev/null && ! has_alarm "$@"; }

# log_has HOST JOB FILTER: jq's filter holds for the array of runs.
log_has() { on "$1" job log "$2" --limit 200 --json | jq -e ".runs | $3"; }
