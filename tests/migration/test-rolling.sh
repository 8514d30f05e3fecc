#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Rolling maintenance: by hand and with a hook, through failures, a reboot and a takeover.
source "$(dirname "$0")/../rig/rig.sh"

# hook HOST COMMAND: it notes that it has run, and how many guests were there.
hook() {
    cat >"$dir/$1/etc/botella/maintenance-hook" <<HOOK
#!/bin/sh
echo "\$1:\$(find $dir/$1/run/botella/guests -name state.json | wc -l)" >>$dir/hooks
$2
HOOK
    chmod 755 "$dir/$1/etc/botella/maintenance-hook"
}
hooks_were() { [[ $(xargs <"$dir/hooks") == "$1" ]]; }
shows() { on "${task%:*}" task show "$task" --json | jq -r .progress.text | grep -F "$1"; }
in_maintenance() { [[ -e $dir/$1/var/lib/botella/maintenance ]]; }
has_taken_over() {
    on "$1" task show "$task" --json | jq -e '.error.message | test("h2 has taken")'
}

cluster bottle h1 h2 h3 --zone here
volume here h1 h2 h3
running_guest h1 a
running_guest h2 b

echo "bad input"
expect 1 "there is no host nix" on h1 host rolling nix
expect 1 "no host to work on" on h1 host rolling --zone nix
expect 2 "either hosts or --zone" on h1 host rolling h1 --zone here
expect 1 "no unfinished rolling maintenance" on h1 host rolling --resume
expect 0 "" on h1 host maintenance h3 on
expect 0 "" on h1 host rolling --dry-run --json
result '.left == ["h1", "h2"] and .skipped == ["h3"]'
expect 0 "" on h1 host maintenance h3 off

echo "a failed hook stops it there"
hook h1 "exit 194"
hook h2 "exit 100" # as apt-get fails
hook h3 true
expect 1 "exit status 100" on h1 host rolling h3 h2 h1 --hook
hooks_were "h3:0 h2:0" || fail "hooks: $(xargs <"$dir/hooks")"
in_maintenance h2 || fail "h2 was reopened"
if in_maintenance h1 || in_maintenance h3; then fail "another host is in maintenance"; fi
hook h2 true
chmod g+w "$dir/h2/etc/botella/maintenance-hook"
expect 1 "writable only by root" on h3 host rolling --resume
hook h2 true

echo "it resumes, and survives the reboot of its own host"
task=$(on h1 host rolling --resume --no-wait --json | jq -r .task)
wait_until hooks_were "h3:0 h2:0 h2:0 h1:0"
expect 3 "h1 is running a rolling maintenance" on h2 host rolling
wait_until test -s "$dir/h1/var/lib/botella/maintenance-hook.status"
kill_hard h1
unmount_volume h1 here
power_off h1
start_daemon h1
wait_until shows "waiting for its volumes"
in_maintenance h1 || fail "h1 was reopened without its volume"
mount_volume h1 here
expect 0 "" on h1 task wait "$task" --json
result '.result | .done == ["h3", "h2", "h1"] and .left == [] and .migrations >= 2'
hooks_were "h3:0 h2:0 h2:0 h1:0" || fail "hooks: $(xargs <"$dir/hooks")"
! in_maintenance h1 || fail "h1 is still closed"

echo "by hand; another host takes over when the first is down"
task=$(on h1 host rolling h2 h3 --no-wait --json | jq -r .task)
wait_until shows "host h2 (1 of 2): empty"
! in_maintenance h3 || fail "two hosts are in maintenance"
kill_hard h1
first=$task
wait_until on h2 host rolling --resume --dry-run
task=$(on h2 host rolling --resume --no-wait --json | jq -r .task)
start_daemon h1
task=$first wait_until has_taken_over h1
expect 0 "" on h3 host maintenance h2 off
wait_until shows "host h3 (2 of 2): empty"

echo "a cancel leaves the host in maintenance"
expect 0 "" on h3 task cancel "$task" --json
result '.state == "cancelled" and .result.left == ["h3"]'
in_maintenance h3 || fail "h3 was reopened"
expect 0 "" on h3 host maintenance h3 off
expect 0 "Done: h2, h3" on h3 host rolling --resume
expect 0 "" on h1 list --json
result '[.. | objects | select(.state == "running")] | length == 2'
