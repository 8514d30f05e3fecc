#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Rehearsals and boot tests keep working while only the standby is upgraded, and leave nothing.
source "$(dirname "$0")/../rig/rig.sh"
releases=(e90ead74)
source "$srcdir/tests/rig/released.sh"
source "$srcdir/tests/drills/common.sh"
unset BOTELLA_RESULT_LOG # the old release passes on alarms with values that it does not declare
ip link add lan type bridge
mkdir "$dir/target"
build_of=([a]=$release_build)
cluster lab a --zone here
add_host c --zone here --standby
volume here a c
stopped_guest a web nic.0.network=lan
expect 0 "" a start web --on a
expect 0 "" a backup run web --to "$dir/target"

wait_until holds '[.guests[].outcome] == ["running"]' c failover rehearse --timeout 1s
expect 1 "does not show" c backup verify web --from "$dir/target" --boot --expect never --timeout 1s
wait_until alarm_says c "guest web: its last backup drill"
expect 2 "upgrade the others" c job create proof schedule=manual drill=failover all=yes

wait_until is_clean c
wait_until holds 'map(.name) == ["web"]' a list
wait_until holds '.alarms | tostring | test("rehearsal-|verify-") | not' a alarm ls
expect 0 "" a backup run --all --to "$dir/target"
echo ok
