#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# botellad on a system disk that stalls or fails: its loop goes on, and no answer claims too much.
source "$(dirname "$0")/../rig/rig.sh"
state=$dir/a/var/lib/botella

at_end() { rm -f "$dir"/a/stall{,-logs,-reads}; }
lists_alarm() { grep -q "$1" <(b alarm ls); }
lists_no_alarm() { ! lists_alarm "$1"; }
has_grant() { grep -q "$1" <(b grant ls); }
opens_logs() { (($(grep -c "stoic: opening its logs" "$dir/a.log") == $1)); }
answers_pings() {
    b host ls --json | jq -e '.. | objects | select(.name == "a") | .network == "heard"'
}

init_host lab a
start_daemon a with_debug env "BAD_DISK=$dir/a" "LD_PRELOAD=$builddir/tests/daemon/bad-disk.so"

echo "# the loop changes no file on the system disk"
: >"$dir/a/on-loop"
add_host b
expect 0 "" a zone manager b on
volume fast a --size 1G
expect 0 "" a create stoic memory=32M --disk 1M
expect 0 "" a snapshot create stoic first
expect 0 "" a token create robot
expect 0 "" a job create nightly "schedule=daily 02:00" guests=stoic "to=$dir/backups"
expect 0 "" a host capacity a 1G
expect 0 "" a host maintenance a on
expect 0 "" a host maintenance a off
expect 0 "" a host renew
is "$(sort -u "$dir/a/on-loop")" "" "written by the loop"

echo "# while the disk stalls, pings are answered and guests start; a new grant waits"
: >"$dir/a/stall"
a grant add patient viewer --cluster >"$dir/grant.log" 2>&1 &
running[grant]=$!
wait_until has_grant patient
expect 0 "" a start stoic
expect 0 "" a stop stoic
expect 0 "" a rollback stoic first --yes
wait_until lists_alarm "system disk"
wait_until answers_pings
kill -0 "${running[grant]}" || fail "the grant was answered before it was stored"
! grep -q patient "$state/settings.json" || fail "the disk does not stall"
rm "$dir/a/stall"
wait "${running[grant]}" || fail "the grant has failed"
unset "running[grant]"
grep -q patient "$state/settings.json" || fail "the grant is not stored"
wait_until grep -q guest.stop "$state/audit.jsonl"
wait_until lists_no_alarm "system disk"

echo "# while the log directory stalls, a guest stops; a start waits, and can be stopped"
expect 0 "" a start stoic
: >"$dir/a/stall-logs"
expect 0 "" a stop stoic
expect 0 "" a start stoic --no-wait
wait_until opens_logs 3
expect 0 "" a stop stoic
a start stoic >"$dir/start.log" 2>&1 &
running[start]=$!
wait_until opens_logs 4
expect 0 stoic a list
wait_until answers_pings
kill -0 "${running[start]}" || fail "the log directory does not stall"
rm "$dir/a/stall-logs"
wait "${running[start]}" || fail "the start has failed"
unset "running[start]"
expect 0 "" a stop stoic

echo "# while reads stall, a crash is noticed; a change that cannot be read admits nobody"
invitation=$(a join --token 2>/dev/null)
token=$(a token create reader --json | jq -r .token)
expect 0 "" a grant add token:reader viewer --cluster
expect 0 "" a start stoic
: >"$dir/a/stall-reads"
kill -9 "$(jq .pid "$dir/a/run/botella/guests/stoic/state.json")"
wait_until opens_logs 6
expect 0 "" a stop stoic
touch "$state/space/unrelated" "$dir/a/etc/botella/"{cluster.conf,guest-policy.conf.tmp}
BOTELLA_TOKEN=$token expect 0 stoic a list
rm "$state"/tokens/*
expect 1 "cannot read a changed configuration file" \
    "$builddir/cli/botella" join "$invitation" --name c --address 127.0.85.3 --root "$dir/c"
expect 0 "" a start stoic --no-wait
wait_until opens_logs 7
expect 0 "" a stop stoic
echo "root = no" >"$dir/a/etc/botella/guest-policy.conf"
touch "$dir/a/etc/botella/cluster.key"
BOTELLA_TOKEN=$token expect 1 "cannot read a changed configuration file" a list
expect 1 "cannot read a changed configuration file" a start stoic
expect 0 stoic a list
wait_until answers_pings
rm "$dir/a/stall-reads"
BOTELLA_TOKEN=$token wait_until a list

echo "# a write that fails is reported, and repeated"
: >"$dir/a/fail"
expect 1 "cannot be stored in $state/settings.json" a grant add unlucky viewer --cluster
for _ in 1 2; do expect 1 "cannot be stored" a host maintenance a on; done
expect 0 "" a snapshot delete stoic first
wait_until lists_alarm "settings cannot be written"
rm "$dir/a/fail"
wait_until grep -q unlucky "$state/settings.json"
wait_until test -e "$state/maintenance"
wait_until lists_no_alarm "settings cannot be written"
is "$(sort -u "$dir/a/on-loop")" "" "written by the loop"

echo "# the alarm about the audit log ends with its cause, and the last record is kept"
mv "$state/audit.jsonl" "$state/audit.aside"
mkdir "$state/audit.jsonl"
expect 0 "" a host capacity a 2G
wait_until has_alarm a audit.unwritable
rmdir "$state/audit.jsonl"
wait_until no_alarm a audit.unwritable
is "$(jq -r .call "$state/audit.jsonl" | grep -c capacity)" 1

stop_daemon a
echo ok
