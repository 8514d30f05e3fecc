#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Planned work sends nothing critical, and guests that cannot start share one wait.
source "$(dirname "$0")/../rig/rig.sh"

cluster c a b --zone z
volume v a b
running_guest a db start.order=10 shutdown.timeout=1s
running_guest a app start.order=20 start.delay=40s shutdown.timeout=1s
watch_alarms a

echo "# an empty host in maintenance reboots"
check a evacuate b
wait_until has_alarm b host.maintenance
told_mark
shut_down b
holds_for 20 no_alarm a host.silent
power_on b v
check b host maintenance b off
wait_until shares v a b

echo "# a guest joins a job that has just succeeded"
mkdir nas
check a job create j 'schedule=daily 02:00' max-age=1min all=yes "to=$dir/nas"
sleep 45
check a job run j
stopped_guest a fresh
holds_for 25 no_alarm a backup.overdue
check told_nothing_critical

echo "# the same while another guest of the job keeps failing"
stopped_guest a broken
rm a/v/vms/broken/disk*
expect 1 "" a job run j
stopped_guest a newer
wait_until holds 'any(.guests[]; .too_old)' a job show j
assert '.guests | map(select(.too_old).guest) == ["broken"]' a job show j
is_told a '^backup[.]overdue .* of broken;'
check a job rm j --yes
check told_all_clear
told_mark

echo "# a guest waits for its start.delay"
check a cluster shutdown --timeout 30s --keep-hosts
check a cluster shutdown --cancel
wait_until runs_on a db
wait_until runs_on a app
check told_nothing_critical

echo "# three guests whose only host is off hold up another one only once"
check a set app start.order=90 start.delay=0s
for n in 1 2 3; do
    running_guest b "pinned$n" start.order=${n}5 failover.hosts=b shutdown.timeout=1s
done
check a cluster shutdown --timeout 1min --keep-hosts
shut_down b
a cluster shutdown --cancel || :
wait_until runs_on a db
waits=$(a failover status --json | jq '[.orphans[] | select(.waits)] | length')
check test "$waits" -ge 1
wait_until runs_on a app

echo "# the first host that boots after a shutdown expects the others, even without a volume"
power_on b v
wait_until shares v a b
check a cluster shutdown --timeout 1min --keep-hosts
power_off a
power_off b
power_on a
wait_until holds 'any(.hosts[]; .network == "never heard")' a status
holds_for 5 no_alarm a host.silent
