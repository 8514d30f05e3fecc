#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Balancing idle guests on h1, h2 and the standby h3: modes, rules, maintenance, failures, starts.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/balance/common.sh"

define() { expect 0 "" on h1 create "$1" memory=32M display=none "${@:2}" --disk 4M; }
is_migrating() { plans '.waits_for == "migration" or .waits_for == "balancing"'; }

cluster bottle h1 h2 --zone here
volume here h1 h2
add_host h3 --standby
mount_volume h3 here
for host in h1 h2 h3; do wait_until is_ready $host 3; done
for host in h1 h2 h3; do expect 0 "" on h1 host capacity $host 512M; done

echo "bad input changes nothing"
expect 2 "off, advise or automatic" on h1 balance set here always
expect 2 "from 10s to 1h" on h1 balance set here advise --window 2s
expect 1 "there is no zone there" on h1 balance set there advise
expect 1 "there is no zone there" on h1 balance plan there
expect 1 "there is no zone there" on h1 balance apply there
must_plan '.mode == "off" and .window_ms == 300000 and .balancer == "h1" and .moves == []'
expect 0 "no migration is recommended" on h2 balance apply here

echo "off: guests start where they are asked to, and a broken rule is only shown"
for guest in a b; do running_guest h1 $guest; done
check runs_on h1 b
expect 0 "" on h1 set a apart=b
must_plan '.moves | length == 1 and all(.reason == "apart" and .to == "h2")'
expect 0 "must be apart from" on h3 balance plan

echo "a migration that fails ends the task, and is not planned again at once"
expect 0 "" on h2 balance set here off --window 10s
block_migration h2 reject
for guest in a b; do expect 1 "firewall" on h2 balance apply here; done
unblock_migration
await_plan '.moves == [] and .blocked[0].reason == "apart"' h1 # h2 reports the failures
expect 0 "" on h1 balance set here advise
wait_until slowly has_alarm h2 balance.rules_broken

echo "advise: an alarm, and the plan is applied on request"
wait_until slowly has_alarm h2 balance.advised
expect 0 "" on h2 balance apply here --json
result '.left == [] and (.moved | length == 1 and .[0].reason == "apart")'
[[ $(host_of a) != "$(host_of b)" ]] || fail "a and b still share a host"
wait_until slowly no_alarm h2 balance.advised
wait_until slowly no_alarm h2 balance.rules_broken

echo "automatic: together is repaired, with a guest that may migrate"
expect 0 "" on h1 set a apart=
for guest in a b; do expect 0 "" on h1 stop $guest; done
expect 0 "" on h1 set a migrate=off
expect 0 "" on h1 start a --on h1
expect 0 "" on h1 start b --on h2
expect 0 "" on h1 set b together=a
expect 0 "" on h3 balance set here automatic
wait_until slowly has_moved '.[-1] | .guest == "b" and .reason == "together"'
check runs_on h1 b

echo "a start goes to the least loaded host, or follows a rule; never to the standby"
define c
define d together=a
define e apart=c
define f
settle_locks
expect 0 "h2" on h1 start c
check runs_on h2 c
expect 0 "" on h2 start d
check runs_on h1 d
expect 0 "" on h3 start e
check runs_on h1 e
expect 3 "" on h2 start e
for guest in a b c d e; do expect 0 "" on h1 stop $guest; done

echo "the standby is emptied"
expect 0 "" on h1 start f --on h3
wait_until slowly has_moved '.[-1] | .guest == "f" and .reason == "standby"'
expect 0 "" on h1 stop f

echo "starts at the same time are spread"
# Waiting for a CPU counts as load.  The limit keeps that low, also on an overloaded machine.
for guest in g1 g2 g3 g4; do define $guest cpu.limit=0.2; done
settle_locks
starts=()
for guest in g1 g2 g3 g4; do
    on h1 start $guest >/dev/null &
    starts+=($!)
done
for start in "${starts[@]}"; do wait "$start" || fail "a start has failed"; done
must_plan '[.hosts[].guests] == [2, 2, 0]'

echo "a host is refilled after its maintenance, not before"
expect 0 "" on h1 evacuate h2
await_plan '.measuring == 0 and .waits_for == null'
must_plan '.moves == [] and [.hosts[].guests] == [4, 0, 0] and .held == 0'
expect 0 "" on h1 host maintenance h2 off
await_plan '[.hosts[].guests] == [2, 2, 0] and .waits_for == null'
has_moved '.[-2:] | all(.reason == "refill" and .to == "h2")' >/dev/null || fail "$(moved)"
expect 0 "" on h1 failover plan

echo "a migration can be cancelled, and meanwhile there is no other plan"
expect 0 "" on h1 balance set here off
for guest in g1 g2 g3 g4; do expect 0 "" on h1 stop $guest; done
running_guest h1 slow migrate.bandwidth=64K
running_guest h1 other migrate=off
expect 0 "" on h1 set slow apart=other
expect 0 "" on h2 balance apply here --no-wait --json
task=$(jq -r .task "$dir/last.out")
wait_until is_migrating
expect 3 "cannot be balanced now" on h1 balance apply here
expect 0 "" on h1 task cancel "$task"
check runs_on h1 slow
await_plan '.waits_for == null and .moves == [] and .blocked[0].reason == "apart"'

echo "the mode survives a restart, and another host takes the balancer's place"
expect 0 "" on h1 stop slow
expect 0 "" on h1 stop other
expect 0 "" on h1 balance set here automatic
expect 0 "" on h1 start f --on h3
kill_hard h1
wait_until slowly runs_on h2 f
must_plan '.balancer == "h2"'
start_daemon h1
await_plan '.mode == "automatic" and .window_ms == 10000 and .balancer == "h1"' h1
