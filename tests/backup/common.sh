# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # tests/cli/common.sh sets dir, builddir and port
# Hosts with a volume on a file, for the tests of backup; to be sourced first.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cli/mounts.sh"
need jq zstd openssl ip
own_network

on() { "$builddir/cli/botella" "${@:2}" --root "$dir/$1"; }
a() { on a "$@"; }
b() { on b "$@"; }

start_daemon() {
    env ${own_cgroup:+"BOTELLA_CGROUP=$own_cgroup/$1"} \
        "$builddir/daemon/botellad" --root "$dir/$1" --stderr >>"$dir/$1.log" 2>&1 &
    running[$1]=$!
    wait_until on "$1" list
}

# new_volume LABEL ZONE
new_volume() {
    truncate -s 2G "$dir/$1.lun"
    "$builddir/mkfs.botella" -q -L "$1" --zone "$2" --profile fast --slots 4 "$dir/$1.lun"
}

# mount_volume HOST LABEL ZONE: at $dir/HOST/LABEL.
mount_volume() {
    local root=$dir/$1 id
    id=$(sed -n 's/^uuid = //p' "$root/etc/botella/botella.conf")
    mkdir -p "$root/$2"
    "$builddir/mount.botella" "$dir/$2.lun" "$root/$2" -F \
        -o "host=$1,hostid=$id,zone=$3,run-dir=$root/run/botella" 2>>"$dir/mount-$1.log" &
    running[mount-$1-$2]=$!
    wait_until on "$1" volume df "$2"
    wait_until knows_volume "$1" "$2"
}
knows_volume() {
    on "$1" status --json | jq -e --arg host "$1" --arg name "$2" \
        '.cluster_volumes[] | select(.label == $name) | .hosts | index($host)'
}

# new_cluster HOST ADDRESS ZONE
new_cluster() {
    mkdir -m 755 "$dir/$1"
    on "$1" init bottle --name "$1" --address "$2" --listen "$2" --port "$port" --profile fast \
        --zone "$3" >/dev/null
    start_daemon "$1"
}

# scribble FILE OFFSET_KIB LENGTH_KIB: writes random bytes.
scribble() {
    dd if=/dev/urandom of="$1" bs=1M oflag=seek_bytes iflag=count_bytes,fullblock \
        seek=$(($2 << 10)) count=$(($3 << 10)) conv=notrunc,fsync status=none
}

# is FILTER VALUE: of the JSON that the last command has printed.
is() {
    local got
    got=$(jq -c "$1" "$dir/last.out")
    [[ $got == "$2" ]] || fail "$1 is $got instead of $2"
}
same() { cmp "$1" "$2" || fail "$1 differs from $2"; }
snapshots() { a snapshot ls "$1" --json | jq -r '.[].snapshot | select(startswith("backup-"))'; }
has_snapshots() { [[ $(snapshots "$1" | wc -l) == "$2" ]]; }

# restores_as GUEST EXPECTED OPTION...: the first disk of a restore is the file EXPECTED.
restores_as() {
    expect 0 "restored to volume" a restore "$1" --as check "${@:3}"
    same "$dir/a/fast/vms/check/disk0.img" "$2"
    expect 0 "" a delete check --all --yes
}

# flip FILE OFFSET
flip() {
    local byte
    byte=$(od -An -tu1 -j "$2" -N1 "$1")
    printf '%b' "\\x$(printf %02x $((byte ^ 1)))" |
        dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}
