# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # dir, builddir and port are set by tests/cli/common.sh
# Hosts of several zones with volumes on files, to be sourced first.
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cli/mounts.sh"
need jq ip qemu-system-x86_64

joined=0
on() { "$builddir/cli/botella" "${@:2}" --root "$dir/$1"; }

# start_daemon HOST [PROGRAM]
start_daemon() {
    chmod 755 "$dir" "$dir/$1" # QEMU is not root
    BOTELLA_CGROUP=botella/zones-$$-$1 "${2:-$builddir/daemon/botellad}" --root "$dir/$1" \
        --stderr >>"$dir/$1.log" 2>&1 &
    running[$1]=$!
    wait_until on "$1" list
}

# add_host NAME ZONES [--standby]: the first one creates the cluster.
add_host() {
    local address=127.0.87.$((++joined))
    if ((joined == 1)); then
        first=$1
        on "$1" init lab --name "$1" --address "$address" --listen "$address" --port "$port" \
            --zone "${@:2}" >/dev/null
    else
        on "$1" join "$(on "$first" join --token --zone "${@:2}" 2>/dev/null)" --name "$1" \
            --address "$address" --listen "$address" >/dev/null
        # Saves another test of KVM.
        install -D "$dir"/{"$first","$1"}/run/botella/accel 2>/dev/null || true
    fi
    start_daemon "$1"
}

# holds HOST FILTER COMMAND...: jq's filter holds for the command's JSON.
holds() { { on "$1" "${@:3}" --json || true; } | jq -e "$2"; }
# assert HOST FILTER COMMAND...
assert() {
    holds "$@" >/dev/null || fail "$1: botella ${*:3}: not $2: $(on "$1" "${@:3}" --json | jq -c .)"
}

# has_alarm HOST TEXT
has_alarm() { holds "$1" "any(.alarms[]; contains(\"$2\"))" status; }
# qemu_user HOST GUEST
qemu_user() { stat -c %u "/proc/$(jq .pid "$dir/$1/run/botella/guests/$2/state.json")"; }

# add_volume LABEL ZONE HOST...: mounted on $dir/HOST-LABEL.
add_volume() {
    local label=$1 zone=$2 host id
    truncate -s 1G "$dir/$label.lun"
    "$builddir/mkfs.botella" -q -L "$label" --slots 4 --zone "$zone" \
        "$dir/$label.lun"
    for host in "${@:3}"; do
        id=$(sed -n 's/^uuid = //p' "$dir/$host/etc/botella/botella.conf")
        mkdir "$dir/$host-$label"
        "$builddir/mount.botella" "$dir/$label.lun" "$dir/$host-$label" -F \
            -o "host=$host,hostid=$id,run-dir=$dir/$host/run/botella,zone=$zone" \
            2>"$dir/mount-$host-$label.log" &
        running["mount-$host-$label"]=$!
        wait_until mountpoint -q "$dir/$host-$label"
    done
    for host in "$first" "${@:3}"; do
        wait_until holds "$host" "any(.cluster_volumes[]; .label == \"$label\" and
            (.hosts | length) == $# - 2 and (.stale | not))" status
    done
}

# kill_guests HOST
kill_guests() {
    local pid
    for pid in $(cat "$dir/$1"/run/botella/guests/*/state.json 2>/dev/null | jq '.pid // 0'); do
        ((pid <= 0)) || kill -9 "$pid" 2>/dev/null || true
    done
}

at_end() {
    local root group
    for root in "$dir"/*/run; do
        root=${root%/run}
        [[ -z ${running[${root##*/}]-} ]] || kill_hard "${root##*/}"
        kill_guests "${root##*/}"
    done
    for group in /sys/fs/cgroup/{,*/}botella/zones-"$$"-*; do
        [[ ! -d $group ]] || (wait_until find "$group" -depth -type d -delete)
    done
}
