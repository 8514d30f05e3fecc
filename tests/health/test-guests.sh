#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest that hangs, crashes or fails over is named to the administrator.
source "$(dirname "$0")/../rig/rig.sh"

cluster c a b --zone z
volume v a b
running_guest a web
running_guest a db failover.hosts=a,b
watch_alarms a

echo "# a hung QEMU"
kill -STOP "$(qemu_of a web)"
check told_of 'guest.unresponsive guest web .*QEMU'
assert 'any(.name == "web" and .stale)' b list
kill -CONT "$(qemu_of a web)"
check told_all_clear

echo "# a notice outlasts botellad, and ends with its acknowledgement"
kill -9 "$(qemu_of a web)"
check told_of 'guest.restarted .*QEMU crash.* web \([0-9.]+ s\)'
stop_daemon a
start_daemon a
check has_alarm a guest.restarted
wait_until b alarm ack guest.restarted
wait_until no_alarm a guest.restarted

echo "# an acknowledged alarm reopens for another guest"
gap='.alarms[] | select(.kind == "failover.plan_gap")'
expect 0 "" a set db failover.hosts=a
check told_of 'plan_gap .* 1 guest .*: db '
wait_until holds "$gap | .values.count == 1" a alarm ls
assert "$gap | .acknowledged" a alarm ack failover.plan_gap
told_mark
expect 0 "" a set web failover.hosts=a
check told_of 'plan_gap .* 2 guests'
wait_until holds "$gap | .acknowledged == null" a alarm ls
expect 0 "" a set web failover.hosts=a,b

echo "# a host dies, and the other one cannot write its logs"
mount --bind -o ro "$dir"/b/var/lib/botella/log{,}
power_off a
check told_of 'guest.restarted host b.* web \([0-9.]+ s\)' 'guest.down guest db '
umount "$dir/b/var/lib/botella/log"
expect 0 "guest db: not restarted" b failover history
assert 'any(.events[]; .which == "a" and .state == "dead")' b events --host a
wait_until holds 'any(.records[]; .which == "a" and .state == "dead")' b history events --host a

echo "# it is put into maintenance before it boots"
assert .pending b host maintenance a on
power_on a v
check told_of 'host.maintenance host a'
check state_is a db stopped
expect 0 "" b host maintenance a off
wait_until runs_on a db
check told_all_clear
