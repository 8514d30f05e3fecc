#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The site goes down in reverse start order, and comes up in order, whichever host is first.
source "$(dirname "$0")/../rig/rig.sh"

# sequence STATE: the guests by the last time that they entered it.
sequence() {
    jq -rs --arg state "$1" 'map(select(.event == "guest.state" and .state == $state))
        | group_by(.guest) | map(max_by(.time_ms)) | sort_by(.time_ms) | map(.guest) - ["idle"]
        | join(" ")' {a,b}/var/lib/botella/events.jsonl
}
is_sequence() { [[ $(sequence "$1") == "$2" ]]; }
all_run() { holds 'map(select(.state == "running").name) == ["app", "db", "web"]' a list; }
app_waits() { holds 'any(.orphans[]; .guest == "app" and .waits)' a failover status; }

cluster c a b
volume v a b
volume w a b
stopped_guest a idle --volume v
running_guest a web --volume v start.order=30 shutdown.timeout=1s failover=off
running_guest a app --volume v start.order=20 shutdown.timeout=1s failover.limit=1
running_guest b db --volume w start.order=10 shutdown.timeout=1h

echo "# a shutdown; the database's host and volume come last"
expect 2 "--timeout" a cluster shutdown --timeout 1s
assert '[.hosts[].forced[]] | index("db")' a cluster shutdown --timeout 30s --no-suspend
wait_until is_sequence shutting-down "web app db"
stop_daemon a
start_daemon a
wait_until has_volume a a v
expect 3 "shutting down" a start idle --on a
shut_down a
shut_down b
power_on a v
wait_until app_waits
power_on b v w
mount_volume a w
wait_until all_run
wait_until is_sequence running "db app web"
check runs_on b db
check runs_on a app
check no_alarm a guest.restarted

echo "# a cancelled shutdown"
assert '([.hosts[].suspended[]] | sort) == ["app", "db", "web"] and all(.hosts[]; .forced == [])' \
    a cluster shutdown --timeout 10min --keep-hosts
expect 0 cancelled b cluster shutdown --cancel
wait_until all_run

echo "# power cuts count against no guest and no host"
expect 0 "" a set web failover=restart
for _ in 1 2 3; do
    power_off a
    power_off b
    power_on a v w
    power_on b v w
    wait_until all_run
    wait_until is_sequence running "db app web"
done
check no_alarm a host.quarantined
check alarm_says a "app (> "
