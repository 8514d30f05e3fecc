# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # dir, builddir and port are set by tests/cli/common.sh
# Hosts a and b with volumes on files, to be sourced first.
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cli/mounts.sh"
need jq ip qemu-system-x86_64

a() { "$builddir/cli/botella" "$@" --root "$dir/a"; }
b() { "$builddir/cli/botella" "$@" --root "$dir/b"; }

start_daemon() {
    "$builddir/daemon/botellad" --root "$dir/$1" --stderr >>"$dir/$1.log" 2>&1 &
    running["$1"]=$!
    wait_until "$1" list
}

start_first_host() {
    chmod 755 "$dir" # QEMU is not root
    a init lab --name a --address 127.0.85.1 --listen 127.0.85.1 --port "$port" >/dev/null
    start_daemon a
}

# new_volume LABEL SIZE [OPTION...]
new_volume() {
    truncate -s "$2" "$dir/$1.lun"
    "$builddir/mkfs.botella" -q -L "$1" --slots 4 "${@:3}" "$dir/$1.lun"
}

# mount_volume HOST LABEL [ZONE]: on $dir/HOST-LABEL.
mount_volume() {
    local id
    id=$(sed -n 's/^uuid = //p' "$dir/$1/etc/botella/botella.conf")
    mkdir "$dir/$1-$2"
    "$builddir/mount.botella" "$dir/$2.lun" "$dir/$1-$2" -F \
        -o "host=$1,hostid=$id,run-dir=$dir/$1/run/botella${3:+,zone=$3}" \
        2>"$dir/mount-$1-$2.log" &
    running["mount-$1-$2"]=$!
    wait_until mountpoint -q "$dir/$1-$2"
    wait_until has_volume "$1" "$1" "$2"
}

# has_volume ASKED HOST LABEL
has_volume() {
    { "$1" status --json || true; } | jq -e --arg host "$2" --arg name "$3" \
        'any(.cluster_volumes[]; .label == $name and (.hosts | index($host)) and (.stale | not))'
}

# unmount_volume HOST LABEL
unmount_volume() {
    wait_until umount "$dir/$1-$2"
    wait "${running[mount-$1-$2]}"
    unset "running[mount-$1-$2]"
}

# is ACTUAL EXPECTED WHAT
is() { [[ $1 == "$2" ]] || fail "$3: \"$1\" instead of \"$2\""; }
# field FILTER: of the JSON that the last expect printed.
field() { jq -r "$1" "$dir/last.out" | xargs; }
no_stage() { is "$(find "$dir"/a-*/.staging -mindepth 1)" "" "left in staging"; }
