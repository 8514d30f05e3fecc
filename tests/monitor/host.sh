# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# One host with a volume in a file, in a network namespace that has the bridge br0.
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cli/mounts.sh"
need jq ip qemu-system-x86_64
own_network

b() { "$builddir/cli/botella" "$@"; }

# json FILTER ARGUMENT...: the command succeeds, and FILTER is true of its result.
json() {
    b "${@:2}" --json >"$dir/last.out" || fail "exit code $?: ${*:2}"
    jq -e "$1" "$dir/last.out" >/dev/null || fail "${*:2}: not $1"
}

start_botellad() {
    "$builddir/daemon/botellad" --stderr 2>>"$dir/botellad.log" &
    running[botellad]=$!
    wait_until b status
}

has_volume() { b volume ls --json | jq -e 'length == 1'; }

# start_host NAME SIZE
start_host() {
    begin "$1"
    chmod 755 "$dir" # QEMU is not root
    mkdir "$dir/root" "$dir/volume"
    export BOTELLA_ROOT=$dir/root BOTELLA_CGROUP=botella-$1-$$
    ip link add br0 up type bridge || skip "needs bridges"
    b init bottle --name alpha --address 127.0.0.1 --listen 127.0.0.1 >/dev/null
    start_botellad
    truncate -s "$2" "$dir/lun"
    "$builddir/mkfs.botella" -q -L here "$dir/lun"
    local id
    id=$(sed -n 's/^uuid = //p' "$(find "$dir/root" -name botella.conf)")
    "$builddir/mount.botella" "$dir/lun" "$dir/volume" \
        -o "host=alpha,hostid=$id,run-dir=$dir/root/run/botella"
    wait_until has_volume
}

at_end() {
    local state
    for state in "$dir"/root/run/botella/guests/*/state.json; do
        [[ -e $state ]] || continue
        timeout 60 "$builddir/cli/botella" stop "$(basename "${state%/*}")" >/dev/null 2>&1 ||
            kill -9 "$(jq '.pid | select(. > 1)' "$state")"
    done
}
