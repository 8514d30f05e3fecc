#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A schedule runs once: with two hosts, with one, after a crash during a run, and in a partition.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
need nft
cluster bottle a b --zone here
volume here a b --size 1G
mkdir "$dir/target"
a create web memory=64M --disk 16M >/dev/null

# Each line of the file "started" is a scheduled time and its attempt.
write_hook pre <<HOOK
jq -r '"\(.slot_ms) \(.attempt)"' >>"$dir/started"
[[ ! -e "$dir/hold" ]] || touch "$dir/held"
while [[ -e "$dir/hold" ]]; do sleep 0.1; done
HOOK
# ok_runs VIEWER HOST COUNT
ok_runs() { log_has "$1" often "map(select(.host == \"$2\" and .state == \"ok\")) | length >= $3"; }
idle() { log_has "$1" "$2" 'all(.state != "running")'; }
each_once() { is "$(sort "$dir/started" | uniq -d)" ''; }

echo "# two hosts"
b job create often 'schedule=every 3s' guests=web "to=$dir/target" keep=2 "pre-hook=$dir/pre" \
    takeover-delay=1s >/dev/null
wait_until ok_runs b a 2
each_once

echo "# the first host's botellad is down"
kill_hard a
wait_until ok_runs b b 2
b job set often enabled=no >/dev/null
wait_until idle b often
each_once

echo "# it learns what it has missed"
start_daemon a
wait_until ok_runs a b 2
is "$(a job show often --json | jq .enabled)" false

echo "# a run whose host dies is repeated by the other"
touch "$dir/hold"
a job create once "schedule=$(date -d '+70 seconds' +%H:%M)" guests=web "to=$dir/target" \
    "pre-hook=$dir/pre" takeover-delay=1s >/dev/null
wait_until test -e "$dir/held"
wait_until log_has b once 'any(.state == "running" and .host == "a")'
kill_hard a
rm "$dir/hold"
wait_until log_has b once 'any(.state == "ok")'
start_daemon a
wait_until log_has a once 'length == 2'
is "$(log_has a once 'map("\(.host) \(.attempt) \(.state)")' | jq -c .)" \
    '["a 1 interrupted","b 2 ok"]'

echo "# hosts that cannot reach each other"
nft -f - <<'RULES'
table ip cut { chain input { type filter hook input priority 0; ip daddr 127.0.86.0/24 drop; }; }
RULES
takes_over() { [[ $(b job show often --json | jq -r .host) == b ]]; }
wait_until takes_over
for host in a b; do on "$host" job set often enabled=yes >/dev/null; done
skipped() {
    log_has a often 'any(.state == "skipped")' || log_has b often 'any(.state == "skipped")'
}
wait_until skipped
each_once
nft delete table ip cut
a job delete often --yes >/dev/null
is_deleted() { ! b job show often; }
wait_until is_deleted
