#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Drills with two zones: each knows only its own proofs, and a copy keeps no zone off the standby.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/drills/common.sh"
mkdir "$dir/target"
cluster lab spare --zone intranet,dmz --standby
add_host core --zone intranet
add_host edge --zone dmz
volume inner core spare --zone intranet
volume outer edge spare --zone dmz
stopped_guest core payroll
volume cold core spare --zone intranet
expect 0 "" on core disk add payroll 8M --on cold
stopped_guest edge www
expect 0 "" on core start payroll --on core
expect 0 "" on edge start www --on edge
wait_until holds '[.guests[].failover_host] == ["spare", "spare"]' on spare drill report

echo "# a zone's host drills its own guests, and only managers learn the outcome"
expect 0 "" on edge backup run www --to "$dir/target"
reports '["www unproven"]' "$outcomes" on edge drill run backup --all --from "$dir/target" \
    --timeout 1s
wait_until holds "$(row www '.proofs.backup.outcome == "unproven"')" on spare drill report
reports '["payroll"]' '[.guests[].guest]' on core drill report
no_alarm core drill.failed || fail "another zone has the alarm"
! grep -q '"www"' "$dir/core/var/lib/botella/settings.json" || fail "another zone has the proof"

echo "# it reports its own obstacle, and not that the standby takes no orders from it"
expect 0 "" on edge host capacity edge 48M
expect 3 "not enough memory" on edge drill run backup www --from "$dir/target" --timeout 1s
expect 0 "" on edge host capacity edge auto

echo "# the standby drills one zone after the other, and stays spare"
reports '["payroll unproven","www unproven"]' "$outcomes" on spare drill run failover --all \
    --timeout 1s
assert '.serving == null' on spare host show

echo "# a copy gives way when the volume of its second disk fills up"
task=$(get .task on spare drill run failover payroll --timeout 1h --no-wait)
wait_until copy_runs spare
evicted_by_filling spare cold "$task"

echo "# a failover in one zone evicts the copies of another"
task=$(get .task on spare drill run failover payroll --timeout 1h --no-wait)
wait_until copy_runs spare
power_off edge
expect 1 "may need the standby" on spare task wait "$task"
wait_until state_is spare www running spare
wait_until is_clean spare
told_failover spare www
echo ok
