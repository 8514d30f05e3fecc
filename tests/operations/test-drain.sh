#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What botella-guests.service does around a reboot.
# shellcheck source=tests/plan/three-hosts.sh
source "$(dirname "$0")/../plan/three-hosts.sh"
two_hosts drain

states() { same "$1" 'map("\(.name) \(.state) \(.host)")' b list; }

define free
define pinned migrate=off shutdown.timeout=1s
define idle
for guest in free pinned; do expect 0 "" a start $guest; done
expect 0 "0 guests were started" a host undrain

echo "# shutdown"
expect 0 "1 guests were migrated, 1 shut down" a host drain --unmount
! mountpoint -q "$dir/a/here" || fail "the volume is still mounted"
wait_until holds 'any(.[]; .name == "pinned" and .state == "stopped")' b list
states '["free running beta","idle stopped null","pinned stopped null"]'
kill_hard a

echo "# boot: botellad and the volume come after the unit has started"
a host undrain >"$dir/undrain.out" 2>&1 &
undrain=$!
mount_volume a here
start_host a
wait $undrain || fail "undrain: $(<"$dir/undrain.out")"
wait_until holds 'any(.[]; .name == "pinned" and .state == "running")' b list
same false '.maintenance == true' a host show
same '[]' . b failover history

echo "# maintenance from before the drain stays"
expect 0 "" a stop pinned
expect 0 "" a host maintenance alpha on
expect 0 "" a host drain
expect 0 "" a host undrain
same true .maintenance a host show
