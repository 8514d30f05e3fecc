#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A `cluster shutdown` ends on every host when it should, and not before.
source "$(dirname "$0")/../rig/rig.sh"

runs() { runs_on a "$1" || runs_on b "$1"; }
is_down() { ! runs "$1"; }
shuts_down() { [[ -e $dir/$1/run/botella/shutdown.json ]]; }
stays_up() { ! shuts_down "$1"; }
empty_and_shut_down_b() {
    runs_on a web || check a migrate web a
    shut_down b
}
begin_slow_shutdown() {
    "$builddir/cli/botella" cluster shutdown --timeout 20min --no-suspend --root "$dir/a" \
        &>/dev/null &
    local command=$!
    wait_until is_down web
    kill $command
}

wire a b
cluster c a b --zone z --profile fast
volume v a b
running_guest a web shutdown.timeout=1s start=auto
stopped_guest a slow shutdown.timeout=1h

echo "# a host that has missed the cancellation obeys it, and does not spread the shutdown again"
check a start slow --on b
begin_slow_shutdown
disconnect b a
expect 1 "" a cluster shutdown --cancel
wait_until runs web
reconnect b
wait_until stays_up b
holds_for 3 stays_up a
wait_until a stop slow

echo "# a host's entry from an earlier shutdown does not end the present one"
check a cluster shutdown --timeout 40s
shut_down b
shut_down a
power_on a v
wait_until runs web
check a start slow
begin_slow_shutdown
ip link set b-lan nomaster
start_daemon b
mount_lun b v
wait_until shuts_down b
check jq -e '.shutdowns.a | .id and (.ended | not)' "$dir/b/v/.cluster/record.json"

echo "# it may stop following by itself"
expect 1 "" b cluster shutdown --cancel
holds_for 3 stays_up b
reconnect b
wait_until stays_up a
wait_until a stop slow
wait_until runs web

echo "# a host that boots after the last guest has stopped follows a living peer"
empty_and_shut_down_b
expect 1 "" a cluster shutdown --timeout 20min --keep-hosts
sleep 6
power_on b v
wait_until shuts_down b
holds_for 3 shuts_down b
check a cluster shutdown --cancel
wait_until runs web

echo "# one that boots just before the deadline does not wait for ever"
empty_and_shut_down_b
expect 1 "" a cluster shutdown --timeout 10s
sleep 2
power_off a
power_on b v
wait_until shuts_down b
wait_until stays_up b
wait_until runs_on b web
