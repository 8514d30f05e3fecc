#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A rolling maintenance checks its evacuations first, and leaves no healthy host closed.
source "$(dirname "$0")/../rig/rig.sh"

hook() { write_hook "$1/etc/botella/maintenance-hook" <<<"$2"; }
in_maintenance() { [[ -e $dir/$1/var/lib/botella/maintenance ]]; }
is_open() { ! in_maintenance "$1"; }
shows() { a task show "$task" --json | jq -r .progress.text | grep -F "$1"; }

cluster lab a b c --zone z
volume v a b c
running_guest b pinned migrate=off
running_guest a web failover.hosts=a,b
for host in a b c; do hook $host "touch $dir/hook-$host"; done

echo "# a guest that cannot leave refuses the whole task"
expect 3 "guest pinned cannot leave host b" a host rolling c b --hook --dry-run
expect 3 "nothing was changed" a host rolling c b --hook
check test ! -e hook-c

echo "# one that appears later stops it, and that host is opened again"
check b stop pinned
hook c "until [ -e $dir/go ]; do sleep 0.2; done"
task=$(get .task a host rolling c b --hook --no-wait)
wait_until shows "waiting for its maintenance hook"
check b start pinned --on b
touch go
expect 1 "stopped at host b" a task wait "$task"
wait_until is_open b
check b stop pinned

echo "# an administrator's maintenance stays"
check a host maintenance b on
holds_for 8 in_maintenance b
check a host maintenance b off

echo "# also if it begins during the task, which waits during a shutdown of the cluster"
rm go
hook b "until [ -e $dir/go ]; do sleep 0.2; done"
hook c true
task=$(get .task a host rolling b c --hook --no-wait)
wait_until shows "waiting for its maintenance hook"
check a evacuate c
check a cluster shutdown --timeout 10s --keep-hosts
touch go
wait_until shows "waiting while the cluster is shut down"
check a cluster shutdown --cancel
check a task wait "$task"
check in_maintenance c
check a host maintenance c off
wait_until runs_on a web

echo "# a failed hook keeps its host closed"
hook b "exit 1"
expect 1 "exit status 1" a host rolling b --hook
holds_for 8 in_maintenance b
check a host maintenance b off

echo "# no further host is taken out while one is down"
rm go
hook b "until [ -e $dir/go ]; do sleep 0.2; done"
task=$(get .task a host rolling b a c --hook --no-wait)
wait_until shows "waiting for its maintenance hook"
power_off c
wait_until has_alarm a host.silent
touch go
wait_until shows "waiting until all hosts of this task respond"
check is_open a
check a task cancel "$task"

echo "# the task's host dies while b reboots, and b takes its guest"
hook b "exit 194"
task=$(get .task a host rolling b --hook --no-wait)
wait_until grep -x 194 b/var/lib/botella/maintenance-hook.status
shut_down b
power_off a
power_on b v
wait_until runs_on b web
check is_open b
