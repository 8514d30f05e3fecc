#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host that has missed `cluster shutdown` learns of it from a volume or a peer.
source "$(dirname "$0")/../rig/rig.sh"

is_down() { ! runs_on a "$1" && ! runs_on b "$1"; }
all_down() { is_down db && is_down web; }
all_run() { ! is_down db && ! is_down web; }

wire a b
cluster c a b --zone z
volume v a b
running_guest a db start.order=10 shutdown.timeout=1s
running_guest b web start.order=20 shutdown.timeout=1s

echo "# b is cut off"
disconnect b a
expect 1 "" a cluster shutdown --timeout 30s
wait_until all_down
wait_until has_alarm b cluster.shutdown
holds_for 70 all_down
reconnect b
wait_until shares v a b
check a cluster shutdown --cancel
wait_until all_run

echo "# b boots in the middle of it"
check a evacuate b
check a host maintenance b off
check a stop db
check a set db shutdown.timeout=1h
check a start db
shut_down b
spawn shutdown a "$builddir/cli/botella" cluster shutdown --timeout 20min --no-suspend \
    --root "$dir/a"
wait_until is_down web
power_on b v
wait_until has_alarm b cluster.shutdown
holds_for 70 is_down web

echo "# it does not outlast the return of the power"
power_off a
power_off b
power_on b v
power_on a v
wait_until state_is a web running
check no_alarm b cluster.shutdown
