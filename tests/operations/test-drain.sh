#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What botella-guests.service does around a reboot.
source "$(dirname "$0")/../rig/rig.sh"
cluster bottle a=alpha b=beta --zone here
volume here a b

states() { reports "$1" 'map("\(.name) \(.state) \(.host)")' b list; }

stopped_guest a free
stopped_guest a pinned migrate=off shutdown.timeout=1s
stopped_guest a idle
for guest in free pinned; do expect 0 "" a start $guest; done
expect 0 "0 guests were started" a host undrain

echo "# shutdown; the volume is busy until the first unmount has failed"
(wait_until grep '^umount: ' "$dir/last.err") 7<"$dir/a/here" &
expect 0 "1 guests were migrated, 1 suspended, 0 shut down" a host drain --unmount
! mountpoint -q "$dir/a/here" || fail "the volume is still mounted"
wait_until holds 'any(.[]; .name == "pinned" and .state == "stopped")' b list
states '["free running beta","idle stopped null","pinned stopped null"]'
wait_until holds 'any(.[]; .name == "pinned" and .suspended)' b list
kill_hard a

echo "# boot: botellad and the volume come after the unit has started"
a host undrain >"$dir/undrain.out" 2>&1 &
undrain=$!
mount_volume a here
start_daemon a
wait $undrain || fail "undrain: $(<"$dir/undrain.out")"
wait_until holds 'any(.[]; .name == "pinned" and .state == "running")' b list
reports false '.maintenance == true' a host show
reports '[]' . b failover history

echo "# maintenance from before the drain stays"
expect 0 "" a stop pinned
expect 0 "" a host maintenance alpha on
expect 0 "" a host drain
expect 0 "" a host undrain
reports true .maintenance a host show

echo "# the time limit of a reboot grows with the guests' memory"
check a host maintenance alpha off
running_guest a large memory=12G migrate=off shutdown.timeout=1s
expect 0 "limit is 25 minutes, for 12 GiB" a host drain --timeout auto --no-suspend --json
result '.shut_down == [] and (.power_cut | map(.guest)) == ["large"]'
assert 'any(.events[]; .event == "guest.power_cut" and .guest == "large")' a events
check a host undrain
check a stop large

echo "# the hosts are shut down in turn, and only the first one boots again"
check a host maintenance alpha off
check a set free shutdown.timeout=1s
check b stop free
check a start free --on alpha
expect 0 "1 guests were migrated" a host drain --unmount
shut_down a
expect 0 "0 guests were migrated, 1 suspended" b host drain --unmount
shut_down b
power_on a here
check a host undrain
wait_until state_is a free running
assert 'map(select(.state == "running").name) == ["free"]' a list
