# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # rig.sh sets the shared variables
# Faults of hosts, networks and files.  `kill_hard HOST` kills only its botellad.

# power_off HOST: all its processes die at once, and it loses its mounts and its run directory.
power_off() {
    local name point
    echo 1 >"$BOTELLA_SANDBOX/$1/cgroup.kill"
    for name in "${!running[@]}"; do
        [[ ! $name =~ ^((corosync-|namespaces-)?$1|mount-$1-.*)$ ]] || kill_hard "$name"
    done 2>/dev/null
    wait_until grep -x 'populated 0' "$BOTELLA_SANDBOX/$1/cgroup.events"
    for point in $(mounts_below "$dir/$1"); do umount -l "$point"; done
    rm -rf "${dir:?}/$1"/run/botella/*
}

# shut_down HOST: the same, after botellad has stopped and the volumes are unmounted.
shut_down() {
    local point
    stop_daemon "$1"
    for point in $(mounts_below "$dir/$1"); do wait_until umount "$point"; done
    wait_until grep -x 'populated 0' "$BOTELLA_SANDBOX/$1/daemons/cgroup.events"
    power_off "$1"
}

# power_on HOST [LABEL...]
power_on() {
    local label
    start_daemon "$1"
    for label in "${@:2}"; do mount_volume "$1" "$label"; done
}

# kill_daemons HOST LABEL: its botellad and its mount of that volume die; its guests live on.
kill_daemons() {
    local pids
    pids=$(get '.supervisor, .pid | select(. > 0)' on "$1" volume show "$2")
    kill_hard "$1"
    # shellcheck disable=SC2086 # one or two numbers
    kill -9 $pids
}

# is_halted HOST: its botellad has got SIGSTOP, for example at a place that debug-stop names.
is_halted() { grep -q '^State:.T' "/proc/${running[$1]}/status"; }

# halt_at HOST PLACE COMMAND...: returns when the command has brought that botellad to the place.
halt_at() {
    echo "$2" >"$dir/$1/run/botella/debug-stop"
    "${@:3}" >"$dir/held.out" 2>&1 &
    rig_held=$!
    wait_until is_halted "$1"
}
# lose_qemu HOST GUEST: it dies before the botellad that `halt_at` has stopped continues.
lose_qemu() {
    kill -9 "$(qemu_of "$@")"
    kill -CONT "${running[$1]}"
}
# answers_with STATUS TEXT: the command of `halt_at` does.
answers_with() {
    local status=0
    wait "$rig_held" || status=$?
    is $status "$1" "$(<"$dir/held.out")"
    grep -q -- "$2" "$dir/held.out" || fail "no \"$2\" in: $(<"$dir/held.out")"
}

# block_migration HOST drop|reject
block_migration() {
    nft "table ip blocked { chain input { type filter hook input priority 0;
        ip daddr ${address_of[$1]} tcp dport $((port + 1))-$((port + 32)) $2; }; }"
}
unblock_migration() { nft delete table ip blocked; }

# flip FILE OFFSET: one bit.
flip() {
    local byte
    byte=$(od -An -tu1 -j "$2" -N1 "$1")
    printf '%b' "\\x$(printf %02x $((byte ^ 1)))" |
        dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

# with_clock OFFSET COMMAND...: a launcher for a wall clock that is wrong, for example by +40d.
with_clock() {
    LD_PRELOAD=$(faketime -m -f +0 printenv LD_PRELOAD) FAKETIME=$1 NO_FAKE_STAT=1 \
        FAKETIME_DONT_FAKE_MONOTONIC=1 exec "${@:2}"
}

# watch_alarms HOST: for the checks of tests/told.sh.  The rig has no corosync, and no time limits.
# shellcheck disable=SC2034
watch_alarms() {
    told_dir=$dir told_seconds=240 told_ignored+='|^corosync[.]down '
    check on "$1" alarm set delay=1s "${rig_hook:=$(told_hook)}"
}

# is_told HOST PATTERN...: the hook of its cluster has got such alarms, and they are still open.
is_told() {
    local pattern
    holds 'tostring | contains("told-hook")' on "$1" alarm show || watch_alarms "$1"
    for pattern in "${@:2}"; do wait_until told_is_open "$pattern"; done
}
# told_failover HOST GUEST
told_failover() { is_told "$1" '^host[.](silent|disconnected) ' "^guest[.]restarted .*\\b$2\\b"; }

# disconnect HOST WITNESS: for a host of `wire`.  It returns when both have noticed.
disconnect() {
    ip link set "$1-lan" nomaster
    wait_until is_silent "$1" "$2"
    wait_until is_silent "$2" "$1"
}
reconnect() { ip link set "$1-lan" master lan; }
is_silent() { holds "any(.hosts[]; .name == \"$2\" and .network == \"silent\")" on "$1" status; }

# holds_for SECONDS CONDITION...: it is true all that time.
holds_for() {
    local until=$((SECONDS + $1))
    while ((SECONDS < until)); do
        check "${@:2}"
        sleep 1
    done
}
