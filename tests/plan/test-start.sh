#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A start without --on prefers this host, takes another rather than fail, and keeps the rules.
source "$(dirname "$0")/../rig/rig.sh"

host_of() { get ".[] | select(.name == \"$1\") | .host" a list; }
stop() {
    local guest
    for guest; do state_is a "$guest" stopped || check a stop "$guest"; done
}

cluster lab a b --zone z
add_host s --standby
volume v a b s
stopped_guest a db1 apart=db2
stopped_guest a db2
settle_locks
wait_until sees_alive a 2

echo "# this host first, then another one, and the standby last"
check a start db1
check runs_on a db1
expect 3 "apart from guest db1" a start db2 --on a
wait_until a start db2
check runs_on b db2
stop db2
check a host maintenance b on
wait_until a start db2
check runs_on s db2
stop db2
check a host maintenance s on
expect 3 "apart from guest db1" a start db2
check a host maintenance b off
check a host maintenance s off

echo "# of two starts at once, only one gets this host"
for _ in 1 2 3; do
    stop db1 db2
    a start db1 --on a &>one.out &
    a start db2 --on a &>two.out || :
    wait $! || :
    is "$(cat one.out two.out | grep -c "must be apart")" 1
done
stop db1 db2
a start db1 >/dev/null &
check a start db2
wait $!
check test "$(host_of db1)" != "$(host_of db2)"

echo "# two hosts pass a start on to the same one, and the start that it refuses is placed again"
check a host maintenance a on
for _ in 1 2 3 4; do
    stop db1 db2
    a start db1 >/dev/null &
    check b start db2
    wait $!
    is "$({ host_of db1 && host_of db2; } | sort | xargs)" "b s"
done
check a host maintenance a off

echo "# a broken rule is an alarm, which a migration clears"
stop db1 db2
check a set db1 apart=
check a start db1 db2
check a set db2 apart=db1
is_told a '^guest[.]rule_broken guests db1 and db2 must be apart.* host a'
wait_until a migrate db2 b
wait_until no_alarm a guest.rule_broken

echo "# a host in maintenance creates a guest and has it started"
check a host maintenance a on
stopped_guest a web
check a start web
check runs_on b web
