#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two hosts with two cluster links and real corosyncs.  Each link is cut in turn behind the switch,
# so that no host loses its carrier.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/cluster/namespaces.sh
. "${srcdir:-.}/tests/cluster/namespaces.sh"
command -v jq >/dev/null || exit 77
builddir=$(cd "${builddir:-.}" && pwd)
hosts=(n1 n2)

on() { inside "$1" "$builddir/cli/botella" "${@:2}" --root "$dir/$1.d/root"; }
# eventually HOST FILTER: jq's filter comes to hold for the host's status.
eventually() {
    local until=$((SECONDS + 240))
    until { on "$1" status --json 2>/dev/null || true; } | jq -en "input | $2" &>/dev/null; do
        ((SECONDS < until)) || fail "$1: never $2"
        sleep 0.2
    done
}
start() {
    corosync_start "$1"
    inside_exec "$1" "$builddir/daemon/botellad" --root "$dir/$1.d/root" --stderr \
        >>"$dir/$1.log" 2>&1 &
    running["botellad-$1"]=$!
    eventually "$1" .corosync
}
connected='.hosts | length == 2 and all(.in_ring and (.self or
    (.channel == "up" and .network == "heard")))'

hosts_make
inside net ip link add lan2 up type bridge
for n in 1 2; do
    inside net ip link add "q$n" type veth peer name eth1 netns "/proc/${holder[n$n]}/ns/net"
    inside net ip link set "q$n" master lan2 up
    inside "n$n" ip link set eth1 up
    inside "n$n" ip addr add "10.98.0.$n/24" dev eth1
    mkdir -p "$dir/n$n.d/root/etc"
    ln -s "$dir/n$n.d/etc" "$dir/n$n.d/root/etc/corosync"
done
on n1 init links --address 10.99.0.1 --address2 10.98.0.1 >/dev/null
start n1
on n1 join --token 2>/dev/null | on n2 join - --address 10.99.0.2 --address2 10.98.0.2 >/dev/null
install -D "$dir"/n{1,2}.d/root/run/botella/accel 2>/dev/null || true
start n2
eventually n1 "$connected"
eventually n2 "$connected"
both_rings() { [[ $(inside n1 corosync-cfgtool -s | grep -cw connected) == 2 ]]; }

link=0
for port in p2 q2; do
    echo "# link $((++link)) is cut"
    wait_until both_rings
    bridge=$(inside net ip -j link show "$port" | jq -r '.[0].master')
    inside net ip link set "$port" nomaster
    for host in n1 n2; do
        eventually "$host" "any(.alarms[]; startswith(\"cluster link $link to host\"))"
    done
    for host in n1 n2; do
        wait_until on "$host" host maintenance "n$((3 - ${host#n}))" off
    done
    sleep 6 # longer than corosync's token and than TCP takes to give up
    eventually n1 "$connected"
    inside net ip link set "$port" master "$bridge"
    eventually n1 'all(.alarms[]; contains("cluster link") | not)'
done
