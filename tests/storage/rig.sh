# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables of tests/cli/common.sh
# Hosts without volumes, a botellad each, and tgt as their array.  After tests/cli/mounts.sh.
iqn=iqn.2026-11.lab:array portal=127.0.89.250

on() { "$builddir/cli/botella" "${@:2}" --root "$dir/$1"; }
holds() { jq -e "$1" "$dir/last.out" >/dev/null || fail "not $1: $(<"$dir/last.out")"; }

boot() {
    mkdir -p "$dir/$1/run/botella"
    chmod 755 "$dir/$1" "$dir/$1/run" "$dir/$1/run/botella"
    "$builddir/daemon/botellad" --root "$dir/$1" --stderr --debug 2>>"$dir/$1.log" &
    running["$1"]=$!
    wait_until on "$1" list
}

# power_off HOST: it unmounts as at a shutdown, and loses its run directory.
power_off() {
    local mount
    kill "${running[$1]}"
    wait "${running[$1]}" || :
    unset "running[$1]"
    for mount in "$dir/$1"/vmfs/*; do umount "$mount" 2>/dev/null || :; done
    wait_until no_daemon "$1"
    rm -r "${dir:?}/$1/run"
}

daemons() { pgrep -f "(run-dir=|^botella-keeper )$dir/${1:-}"; }
no_daemon() { ! daemons "$1/"; }
is_up() { on h1 status --json | jq -e ".hosts[] | select(.name == \"$1\").channel == \"up\""; }
is_down() { ! is_up "$1"; }

# has_hosts VOLUME COUNT
has_hosts() {
    on h1 status --json |
        jq -e "[.cluster_volumes[] | select(.label == \"$1\").hosts[]] | length == $2"
}

first_host() {
    on h1 init ministry --name h1 --address 127.0.89.1 --listen 127.0.89.1 --zone intranet
    boot h1
}

# add_host N ZONE
add_host() {
    on "h$1" join "$(on h1 join --token --zone "$2" 2>/dev/null)" --name "h$1" \
        --address "127.0.89.$1" --listen "127.0.89.$1"
    boot "h$1"
    wait_until is_up "h$1"
}

tgt() { tgtadm -C $((port % 30000)) --lld iscsi "$@"; }

start_array() {
    need tgtd tgtadm
    tgtd -f -C $((port % 30000)) --iscsi "portal=$portal:3260" >"$dir/tgtd.out" 2>&1 &
    running["tgtd"]=$!
    wait_until tgt --op show --mode sys
    tgt --op new --mode target --tid 1 -T $iqn
    tgt --op bind --mode target --tid 1 -I ALL
}

# add_lun N: of the file $dir/lunN, which it creates if necessary.
add_lun() {
    [[ -e $dir/lun$1 ]] || truncate -s 512M "$dir/lun$1"
    tgt --op new --mode logicalunit --tid 1 --lun "$1" -b "$dir/lun$1"
}
lun() { echo "iscsi://$portal:3260/$iqn/$1"; }

# require_chap USER SECRET
require_chap() {
    tgt --op new --mode account --user "$1" --password "$2"
    tgt --op bind --mode account --tid 1 --user "$1"
}

# The daemons of the mounts are not children of the test.
at_end() {
    local pids
    kill -9 "${running[@]}" 2>/dev/null
    mapfile -t pids < <(daemons)
    ((${#pids[@]} == 0)) || kill -9 "${pids[@]}" 2>/dev/null
    rm -f /var/run/tgtd/socket.$((port % 30000)){,.lock}
}
