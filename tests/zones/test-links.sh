#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two hosts with two cluster links and real corosyncs.  Each link is cut in turn behind the switch,
# so that no host loses its carrier.
source "$(dirname "$0")/../rig/rig.sh"
need corosync

# eventually HOST FILTER: of its status.
eventually() { wait_until holds "$2" on "$1" status; }
start() {
    start_corosync "$1"
    start_daemon "$1"
    eventually "$1" .corosync
}
connected='.hosts | length == 2 and all(.in_ring and (.self or
    (.channel == "up" and .network == "heard")))'

add_bridges lan lan2
for n in 1 2; do
    own_namespaces n$n
    plug n$n eth0 lan 10.99.0.$n
    plug n$n eth1 lan2 10.98.0.$n
done
on n1 init links --address 10.99.0.1 --address2 10.98.0.1 >/dev/null
start n1
on n1 join --token 2>/dev/null | on n2 join - --address 10.99.0.2 --address2 10.98.0.2 >/dev/null
start n2
eventually n1 "$connected"
eventually n2 "$connected"
both_rings() { [[ $(within n1 corosync-cfgtool -s | grep -cw connected) == 2 ]]; }

link=0
for cable in n2-eth0 n2-eth1; do
    echo "# link $((++link)) is cut"
    wait_until both_rings
    bridge=$(ip -j link show "$cable" | jq -r '.[0].master')
    ip link set "$cable" nomaster
    for host in n1 n2; do
        eventually "$host" "any(.alarms[]; startswith(\"cluster link $link to host\"))"
    done
    for host in n1 n2; do
        wait_until on "$host" host maintenance "n$((3 - ${host#n}))" off
    done
    sleep 6 # longer than corosync's token and than TCP takes to give up
    eventually n1 "$connected"
    ip link set "$cable" master "$bridge"
    eventually n1 'all(.alarms[]; contains("cluster link") | not)'
done
