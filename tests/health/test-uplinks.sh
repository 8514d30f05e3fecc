#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Guests avoid and leave a host whose uplink is down.
source "$(dirname "$0")/../rig/rig.sh"

add_bridges lan guests
declare -i number=0
for host in a b; do
    own_namespaces $host
    namespaces_of[$host]=${namespaces_of[$host]/--mount/} # the rig must see its volume
    address_of[$host]=10.9.0.$((++number))
    plug $host lan0 lan "${address_of[$host]}"
    plug $host up0 guests
    within $host sh -ec 'ip link add br1 up type bridge; ip link set up0 master br1 up'
done
cluster c a b --zone z
volume v a b
stopped_guest a web nic.0.network=br1
watch_alarms a

ip link set b-up0 down
check told_of 'link.uplink_down host b.* br1'
expect 0 "" b start web
check runs_on a web
expect 3 "uplink of bridge br1 is down" a migrate web b
wait_until holds '.hosts[].guests[] | .to == "b" and (.risk | test("uplink"))' a failover plan
ip link set b-up0 up
check told_all_clear

echo "# a zone can switch the migration off"
expect 2 "migrate or stay" a zone uplink z off
assert '.mode == "stay"' a zone uplink z stay
ip link set a-up0 down
check told_of 'guest.no_uplink guest web .* br1'
sleep 13
check runs_on a web
expect 0 "migrate off" a zone uplink z migrate
wait_until runs_on b web

echo "# no guest moves twice in a row"
ip link set a-up0 up
check told_all_clear
told_mark
ip link set b-up0 down
check told_of 'guest.no_uplink guest web'
sleep 13
check runs_on b web

echo "# without the link on any host, a guest still starts"
ip link set a-up0 down
check told_of 'link.uplink_down host a'
expect 0 "" b stop web
wait_until b start web --on b

echo "# a guest is attached again to a bridge that is made anew"
has_tap() { within b ip -o link show master br1 | grep -w 'guest[0-9]*'; }
check has_tap
within b sh -ec 'ip link del br1; ip link add br1 up type bridge; ip link set up0 master br1'
wait_until has_tap

echo "# a guest fails over to the only host, although that lacks the link"
ip link set b-up0 up
wait_until no_alarm b guest.no_uplink
power_off b
wait_until runs_on a web
