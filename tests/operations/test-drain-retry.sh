#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A drain retries a failed migration before it suspends the guest, and keeps its deadline.
source "$(dirname "$0")/../rig/rig.sh"

cluster bottle h1 h2 --zone here
volume here h1 h2
running_guest h1 a shutdown.timeout=1s

echo "# the destination is unreachable at first"
block_migration h2 reject
on h1 host drain --json >"$dir/last.out" 2>"$dir/drain.err" &
drain=$!
wait_until grep -q "attempt 2 of 3" "$dir/drain.err"
unblock_migration
wait $drain || fail "drain: $(<"$dir/drain.err")"
grep -q "^a: not migrated: .*firewall" "$dir/drain.err" || fail "no reason: $(<"$dir/drain.err")"
result '.migrated == 1 and .shut_down == []'
check runs_on h2 a

echo "# it stays unreachable"
expect 0 "" on h1 host undrain
block_migration h1 reject
on h2 host drain --json >"$dir/last.out" 2>"$dir/drain.err" || fail "drain: $(<"$dir/drain.err")"
result '.migrated == 0 and (.suspended | map(.guest)) == ["a"]'
[[ $(grep -c "^a: not migrated" "$dir/drain.err") == 3 ]] || fail "attempts: $(<"$dir/drain.err")"

wait_until runs_on h1 a

echo "# a migration that cannot finish is cancelled, and a guest that stays on has its power cut"
unblock_migration
expect 0 "" on h2 host undrain
check on h1 migrate a h2
running_guest h2 slow migrate.bandwidth=1K migrate.max-downtime=1ms shutdown.timeout=1h
expect 2 "needs a time" on h2 host drain --timeout soon
expect 0 "" on h2 evacuate h2 --no-wait # the drain takes over from it
wait_until runs_on h1 a
on h2 host drain --timeout 30s --unmount --no-suspend --json >"$dir/last.out" \
    2>"$dir/drain.err" || fail "drain: $(<"$dir/drain.err")"
result '.shut_down == [] and (.power_cut | map(.guest)) == ["slow"]'
[[ $(<"$dir/drain.err") == *Cancelling*"slow: its power was cut"* ]] ||
    fail "steps: $(<"$dir/drain.err")"
! mountpoint -q "$dir/h2/here" || fail "the volume is still mounted"
expect 0 "" on h2 tasks --json
result 'any(.tasks[]; .call == "guest.depart" and .target == "slow")'
expect 0 "" on h1 list --json
result 'any(.[]; .name == "a" and .shutdown_timeout_ms == 1000)'

echo "# without botellad, the host does not count as drained"
kill_hard h1
expect 1 "botellad does not respond" on h1 host drain --timeout 10s --unmount
mountpoint -q "$dir/h1/here" || fail "the volume of a running guest was unmounted"

echo "# it waits for botellad, and continues although its record cannot be written"
mkdir "$dir/h1/var/lib/botella/drained.json"
on h1 host drain --timeout 10min --unmount >"$dir/last.out" 2>"$dir/drain.err" &
drain=$!
sleep 7 # longer than a drain without guests waits
start_daemon h1
! wait $drain || fail "the drain does not report its lost record"
[[ $(<"$dir/drain.err") == *drained.json*"a: suspended"* ]] || fail "$(<"$dir/drain.err")"
! mountpoint -q "$dir/h1/here" || fail "the volume is still mounted"
