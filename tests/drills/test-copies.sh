#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Drills of guests that never answer: what is reported, that their copies harm nothing and give way,
# and that nothing is left of them.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/drills/common.sh"
ip link add lan type bridge
cluster bottle a --zone here
volume here a
mkdir "$dir/target"
stopped_guest a web nic.0.network=lan tags=prod
stopped_guest a db drill.timeout=1s
stopped_guest a lab drill=no
expect 0 "" a target add nas "$dir/target"
expect 0 "" a job create nightly schedule=manual to=nas all=yes

begin_drill() {
    task=$(get .task a drill run backup web --timeout 1h --no-wait)
    wait_until copy_runs a
    copy=$(get "${copies}[0].name" a list)
}

echo "# bad input"
expect 2 "backup, replica or failover" a drill run tape --all
expect 2 "give either" a drill run backup
expect 2 "needs --site" a drill run replica --all
expect 2 "budget" a drill run backup --all --budget soon
expect 1 "no guest matches" a drill run backup --tag none
expect 2 "from=TARGET" a job create proof schedule=manual drill=backup all=yes
expect 2 "there is no site" a job create proof schedule=manual drill=replica site=none all=yes
expect 1 "no host is in a zone" a drill report --zone typo
expect 2 "keep does not apply" a job create proof schedule=manual drill=failover all=yes keep=3

echo "# a guest without a backup fails, and one without a sign is not proven"
reports '"never"' "$(row web .backup)" a drill report
expect 0 "" a backup run lab
reports '["db failed"]' "$outcomes" a drill run backup db
expect 0 "" a job run nightly
reports '[["db unproven","web unproven"],["lab"]]' "[($outcomes), [.skipped[].guest]]" \
    a drill run backup --all --timeout 1s
is_clean a || fail "something is left"
wait_until alarm_says a "guest web: its last backup drill"
assert "$(row web '.backup == "ok" and .proofs.backup.screenshot and (.protected | not)')" \
    a drill report
assert "$(row lab .protected)" a drill report
expect 0 '"web",' a drill report --csv
expect 0 "data:image/png;base64,iVBOR" a drill report --html
expect 0 "" a drill forget backup web
no_alarm_says a "guest web" || fail "the alarm has stayed"

echo "# a job takes the oldest first, within its budget, and misses its proofs"
expect 0 "" a job create proof schedule=manual drill=backup from=nas all=yes budget=1s timeout=1s \
    max-age=1s
reports '[["web unproven"],["db"]]' "[($outcomes), [.postponed[].guest]]" a job run proof
reports '[["db unproven"],["web"]]' "[($outcomes), [.postponed[].guest]]" a job run proof
wait_until has_alarm a drill.overdue
wait_until alarm_says a "drill job proof: the last run failed"
expect 0 "" a job delete proof --yes

echo "# a copy has its original's address, no way out, and no place in a job"
tried=$(get "$(row web .proofs.backup.tried_ms)" a drill report)
begin_drill
is "$(get .nics[0].mac a show "$copy")" "$(get .nics[0].mac a show web)"
island=$(get .nics[0].network a show "$copy")
[[ -z $(ip -o link show master lan) ]] || fail "the copy is on the real network"
[[ -z $(ip -o address show "$island") ]] || fail "the host has an address on the island"
expect 2 "a test copy cannot have" a set "$copy" nic.0.network=lan
reports '["db","lab","web"]' '[.guests[].guest] | sort' a job run nightly
reports '["db","lab","web"]' '[.guests[].guest]' a drill report

echo "# it gives its memory to a real guest, which is no verdict"
expect 0 "" a host capacity a 48M
expect 0 "" a start db
expect 1 "need its memory" a task wait "$task"
wait_until is_clean a
is "$(get "$(row web .proofs.backup.tried_ms)" a drill report)" "$tried"
expect 0 "" a stop db

echo "# it gives way to a filling volume"
begin_drill
evicted_by_filling a here "$task"

echo "# a copy that is kept stops depending on its backup"
begin_drill
worker=$(pgrep -n -P "${running[a]}" -f 'botella-backup$') # and not the server of its disk
kill -STOP "$worker"
expect 0 "" a stop "$copy"
expect 0 "" a rename "$copy" kept
kill -CONT "$worker"
expect 1 "" a task wait "$task"
expect 0 "" a set kept nic.0.network=lan nic.0.mac= trial.of=
expect 0 "" a start kept
wait_until test -e "$dir/a/here/vms/kept/disk0.img"
expect 0 "" a stop kept
expect 0 "" a delete kept --all --purge --yes

echo "# a crash leaves nothing"
begin_drill
kill_hard a
start_daemon a
wait_until is_clean a
is "$(cd "$dir/a/here/vms" && echo *)" "db lab web"
echo ok
