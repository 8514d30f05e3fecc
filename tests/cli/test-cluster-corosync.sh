#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A whole cluster of three hosts in namespaces, with real corosyncs that botella has configured: joining while the ring
# runs, hints from volume to volume, botellad and corosync killed, a host cut off and back, a host removed.  Needs root.
# shellcheck source=tests/cluster/namespaces.sh
. "${srcdir:-.}/tests/cluster/namespaces.sh"

bin=${builddir:-.}/cli
port=17421
declare -A events

root() { echo "$dir/$1.d/root"; }
on() { local host=$1; shift; inside "$host" "$bin/botella" "$@" --root "$(root "$host")"; }
run_dir() { echo "$(root "$1")/run/botella"; }

botellad_start() {
    inside_exec "$1" "$builddir/daemon/botellad" --root "$(root "$1")" --stderr >>"$dir/$1.log" 2>&1 &
    running[botellad-$1]=$!
    wait_until test -S "$(run_dir "$1")/botellad.sock"
}

# sees HOST OTHER: its botellad hears the other one, has a channel to it, and corosync has it in the ring.
sees() {
    local shown
    shown=$(on "$1" host show "$2") || return 1
    grep -q '^In ring: *yes' <<<"$shown" && grep -q '^Network: *heard' <<<"$shown" &&
        grep -q '^Channel: *up' <<<"$shown"
}
all_see_all() {
    local a b
    for a in "$@"; do for b in "$@"; do [[ $a == "$b" ]] || sees "$a" "$b" || return 1; done; done
}
now_ms() { echo $(($(date +%s%N) / 1000000)); }

# volume_start HOST SLOT: something that looks like the daemon of volume "fast" there.
volume_start() {
    local host=$1 fd
    cat >"$dir/$host.json" <<JSON
{"label":"fast","uuid":"0a0a0a0a-0000-4000-8000-000000000001","zone":"internal","source":"x",
 "mount_point":"$dir/$host.d","read_only":false,"pid":1,"now_ns":1,"size_bytes":1,"lockop":"caw","fence":"pr","beat_interval_ms":250,"lease_ms":3000,
 "suspect_ms":1000,"space":null,"lost":null,"self":{"slot":$2,"generation":7,"incarnation":1},"slots":[],
 "supervisor":null,"net_lease":null,"rejoin":null}
JSON
    mkfifo "$dir/$host.fifo"
    exec {fd}<>"$dir/$host.fifo"
    events[$host]=$fd
    inside_exec "$host" "${builddir:-.}/tests/cli/fake-volume" "$(run_dir "$host")/volume-fast.sock" "$dir/$host.json" \
        <&"$fd" >"$dir/$host.out" 2>"$dir/$host.err" &
    running[volume-$host]=$!
    wait_until mounted "$host"
}
mounted() { on "$1" events --host "$1" | grep -q 'volume.mounted'; }

hosts_make
for host in "${hosts[@]}"; do
    mkdir -p "$(root "$host")/etc"
    ln -s "$dir/$host.d/etc" "$(root "$host")/etc/corosync"
done

echo "# a cluster of one"
on n1 init bottle --profile fast --zone internal --port "$port" >/dev/null
corosync_start n1
botellad_start n1
in_ring() { on "$1" host show "$2" | grep -q '^In ring: *yes'; }
wait_until in_ring n1 n1

echo "# others join while the ring runs"
for host in n2 n3; do
    standby=()
    [[ $host == n3 ]] && standby=(--standby)
    on n1 join --token --zone internal "${standby[@]}" 2>/dev/null | on "$host" join - >/dev/null
    # The verdict on KVM is the same everywhere here, and takes seconds to find.
    mkdir -p "$(run_dir "$host")"
    find "$(run_dir n1)" -maxdepth 1 -type f -name 'accel*' -exec cp -p {} "$(run_dir "$host")" \;
    corosync_start "$host"
    botellad_start "$host"
    wait_until sees n1 "$host"
done
wait_until all_see_all n1 n2 n3
for host in "${hosts[@]}"; do
    [[ $(grep -c nodeid "$dir/$host.d/etc/corosync.conf") == 3 ]] || fail "corosync.conf of $host"
done
! on n1 status | grep -A9 ALARMS || fail "alarms"

echo "# a hint goes from volume to volume"
volume_start n1 0
volume_start n2 1
echo 'hint_wanted {"address":4096,"mode":"exclusive","slot":1,"generation":7,"by_slot":0}' >&"${events[n1]}"
wait_for "$dir/n2.out" '^hint \{"address":4096,"by_slot":0,"mode":"exclusive"\}$'
[[ ! -s $dir/n1.out ]] || fail "a hint came back to who sent it"

echo "# botellad killed and restarted"
kill_hard botellad-n2
botellad_start n2
wait_until all_see_all n1 n2 n3

echo "# corosync killed and restarted"
kill_hard corosync-n1
no_corosync() { on n1 status | grep -q 'no corosync'; }
wait_until no_corosync
on n1 host show n2 | grep -q '^Network: *heard' || fail "the ping depends on corosync"
corosync_start n1
wait_until all_see_all n1 n2 n3

echo "# a host cut off: how long until it is called silent"
silent() { on n1 host show n3 | grep -q '^Network: *silent'; }
began=$(now_ms)
inside net ip link set p3 down
wait_until silent
echo "silent after $(($(now_ms) - began)) ms (with up to 150 ms of looking)"
wait_for "$dir/n3.log" 'host n1 is silent on the network'
inside net ip link set p3 up
wait_until all_see_all n1 n2 n3

echo "# a host removed"
on n1 host remove n3 --yes >/dev/null
refused() { on n3 host show n1 | grep -q 'does not accept our certificate'; }
wait_until refused
two() { [[ $(grep -c nodeid "$dir/$1.d/etc/corosync.conf") == 2 ]]; }
wait_until two n1
wait_until two n2
out_of_ring() { ! on n2 host ls | grep -q '^n3'; }
wait_until out_of_ring

echo "# all botellads end well"
for host in "${hosts[@]}"; do
    kill "${running[botellad-$host]}"
    wait "${running[botellad-$host]}" || fail "botellad of $host: exit code $?"
    unset "running[botellad-$host]"
done
echo "ok"
