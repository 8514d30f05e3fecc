#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The dispatcher's socket, on one host without volumes: limits, rights, the audit log, and files
# that the first release has left.
rootless=1
source "$(dirname "$0")/../rig/rig.sh"
need socat
state=$dir/a/var/lib/botella socket=$dir/a/run/botella/botellad.sock

# send [PREFIX...]: the lines of standard input; prints the answers.
send() { "$@" socat -t 30 - "UNIX-CONNECT:$socket" 2>/dev/null | jq -c 'select(.progress | not)'; }
call() { jq -nc --arg call "$1" "{id: 1, call: \$call, args: (${2:-null} // {})}" | send; }
# refuses WORDS: the answer on standard input is an error that says so.
refuses() {
    local answer
    answer=$(cat)
    [[ $(jq -r .error.message <<<"$answer") == *"$1"* ]] || fail "not \"$1\": ${answer:0:300}"
}

init_host bottle a=alpha
mkdir -p "$state"
echo '{"event":"host.silent","text":"old","host":"alpha","time_ms":1000,"which":"x"}' \
    >"$state/events.jsonl"
echo '[{"host":"x","volume":"","wall_ns":5000000000,"guests":{},
    "times":{"recovered_elsewhere":3507827000000}}]' >"$state/failovers.json"
start_daemon a

echo "# events and timelines without numbers are still there"
is "$(a events --json | jq -c '.events[0] | [.text, .seq]')" '["old",1]'
is "$(a failover history --json | jq '.[0].zero_ns')" 3507827000000

echo "# every call of the table has a handler"
for name in $(call rpc.verbs | jq -r '.result[] | select(startswith("rpc.") | not)'); do
    [[ $name != host.leave ]] || continue # it ends botellad; see test-lifecycle.sh
    call "$name" '{guest: "x", host: "alpha", task: "alpha:999", volume: "x", key: "x", zone: "x",
        name: "x", snapshot: "x", to: "alpha", what: "x", armed: true, dry_run: true}' \
        >"$dir/last.out"
    [[ -s $dir/last.out && $(jq -r .error.code "$dir/last.out") != ENOSYS ]] || fail "$name"
done

echo "# malformed and oversized requests are refused with the limit"
call guest.stop | refuses '"guest" is missing'
call guest.stop '{guest: 7}' | refuses '"guest" must be a string'
call guest.shutdown '{guest: "x", force: "yes"}' | refuses '"force" must be true or false'
call guest.stop '{guest: ("x" * 5000)}' | refuses "limit of 4096 bytes"
call guest.create '{guest: "x", disks: [range(600)]}' | refuses "limit of 512 items"
call events.list '{limit: 1001}' | refuses "from 1 to 1000"
call task.show '{task: "17"}' | refuses "not a task id"
# Not a byte more: socat would exit on the closed socket before it reads the answer.
printf '%01048576d' 0 | send | refuses "limit of 1 MiB"
printf '%03000d\n' 0 | tr 0 '[' | send | refuses "limit of 2048 levels"
echo 'hello' | send | refuses "not JSON"
call no.such.call | refuses "no verb no.such.call"
is "$(call status '{from_a_later_version: 1}' | jq -r .result.host)" alpha

echo "# changes are audited, under the caller's own name and without secrets"
: >"$state/audit.jsonl"
a status >/dev/null
a evacuate alpha --dry-run >/dev/null
call failover.disarm '{dry_run: true, caller: {user: "ada", uid: 0, host: "h9"}}' >/dev/null
expect 1 "there is no guest web" a set web boot.append=password=hunter2
token=$(a join --token 2>/dev/null)
is "$(jq -r '.call, .outcome' "$state/audit.jsonl" | xargs)" \
    "failover.disarm done guest.set failed host.invite done"
is "$(jq -s 'all(.actor | endswith("@alpha"))' "$state/audit.jsonl")" true
! grep -rF -e hunter2 -e "${token##*/}" "$state"/*.jsonl "$dir/a.log" || fail "a secret is logged"
is "$(a events --json | jq -r '[.events[] | select(.event == "failover.disarmed")][-1].actor')" \
    "$(jq -r .actor "$state/audit.jsonl" | head -n 1)"

if ((EUID == 0)); then
    echo "# the socket's mode is not the only guard"
    chmod a+x "$dir" "$dir/a" "$dir/a/run" "$dir/a/run/botella"
    chmod 666 "$socket"
    echo '{"id":1,"call":"status","args":{"caller":{"uid":0}}}' |
        send setpriv --reuid 65534 --regid 65534 --clear-groups | refuses "permission denied"
    is "$(tail -n 1 "$state/audit.jsonl" | jq -r '"\(.outcome) \(.uid)"')" "denied 65534"
fi

echo "# results outlive botellad; numbers never repeat, even if the last lines are lost"
task=$(a evacuate alpha --json | jq -r .task)
last=$(a events --json | jq '.events[-1].seq')
kill_hard a
: >"$state/events.jsonl"
echo '{"id":' >"$state/tasks/900.json"
start_daemon a
is "$(a task show "$task" --json | jq -r '"\(.state) \(.result.host)"')" "done alpha"
(($(a events --json | jq '.events[0].seq') > last)) || fail "an event's number was used again"
[[ $(a evacuate alpha --json | jq -r .task) != "$task" ]] || fail "a task's id was used again"
expect 3 "too late" a task cancel "$task"

echo "# a migration that a reboot has cut short is never taken for done"
kill_hard a
rm -r "$dir/a/run/botella"
echo '{"id":"alpha:5000","call":"guest.migrate","state":"running",
    "host":"alpha","target":"web","owner":"root@alpha","started_ms":1000,
    "restart":{"args":{"guest":"web"},"caller":{"uid":0}}}' >"$state/tasks/5000.json"
start_daemon a
expect 4 "the host was restarted" a task wait alpha:5000
stop_daemon a
