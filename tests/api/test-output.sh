#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What the command sends and prints, against a mock botellad with fixed answers.
set -euo pipefail

# shellcheck source=tests/cli/common.sh
source "$(dirname "$0")/../cli/common.sh"
begin output
export TZ=UTC ANSWERS=$dir/answers
unset BOTELLA_RESULT_LOG # the answers are incomplete on purpose

botella() { "$builddir/cli/botella" "$@" --root "$dir/a"; }
answer() { cat >"$ANSWERS/$1.json"; }
sent() { grep -qxF -- "$1" "$dir/agent.log" || fail "not sent: $1"; }
# prints CODE ARGUMENT...: standard output is the text on standard input, but for runs of blanks.
prints() {
    answers "$1" "" botella "${@:2}"
    diff -u - <(sed 's/  */ /g; s/ $//' "$dir/last.out") || fail "output of botella ${*:2}"
}
# guests COUNT: on four hosts; the first is paused.
guests() {
    seq "$1" | awk '{ printf "%s{\"name\":\"g%04d\",\"state\":\"%s\",\"host\":\"h%d\"}",
        NR == 1 ? "[" : ",", NR, NR == 1 ? "paused" : "running", NR % 4 + 1 } END { print "]" }'
}

botella init lab --name h1 --address 127.0.0.1 >"$dir/init.log"
mkdir -p "$ANSWERS" "$dir/a/run/botella"
for call in status guest.{list,show,start,stop,console,migrate} task.{list,show,wait,cancel} \
    events.list failover.history; do
    answer "$call" <<<'{}'
done
"$builddir/tests/cli/fake-agent" "$dir/a/run/botella/botellad.sock" >"$dir/agent.log" &
running["agent"]=$!
wait_until test -S "$dir/a/run/botella/botellad.sock"

echo "# a result that is not as declared is reported to the test driver"
touch "$dir/mismatches"
BOTELLA_RESULT_LOG=$dir/mismatches expect 0 "" botella stop web
grep -qx 'botella stop: .state: missing' "$dir/mismatches" || fail "the result was not checked"

echo "# list"
answer guest.list <<'JSON'
[{"name":"bad","state":"stopped","host":null,"volume_label":"fast","errors":["memory is missing"]},
 {"name":"db","state":"crashed","wanted":"running","why":"QEMU exited","volume_label":"fast"},
 {"name":"far","state":"unknown","host":"h3","stale":true,"stale_why":"host h3 does not respond"},
 {"name":"web","state":"running","wanted":"running","host":"h2","cpus":2,
  "memory_bytes":1073741824,"volume":"/vmfs/x","volume_label":"fast"}]
JSON
prints 0 list <<'TEXT'
GUEST STATE HOST CPUS MEMORY VOLUME
bad stopped - - - fast errors
db crashed - - - fast desired state: running
far unknown h3 - - - stale
web running h2 2 1.0 GiB fast

bad: memory is missing
db: QEMU exited
Stale data for 1 guest: host h3 does not respond
TEXT
guests 600 | answer guest.list
answers 0 g0600 botella list --refresh --volume=fast
[[ $(sort -u "$dir/last.out" | wc -l) == 601 && $(wc -l <"$dir/last.out") == 601 ]] ||
    fail "pages are missing or repeated"
sent 'guest.list {"limit":300,"offset":0,"refresh":true,"volume":"fast"}'
sent 'guest.list {"limit":300,"offset":300,"volume":"fast"}'

echo "# status fits on a screen"
answer status <<JSON
{"host":"h1","cluster":"lab","hosts":[],"guests":$(guests 64),"guests_total":64,
 "cluster_volumes":[{"label":"fast","zone":"dmz","hosts":["h2","h3"],"stale":true},
  {"label":"slow","zone":"dmz","hosts":["h2","h3"],"suspended_on":["h3"],"stale":false}]}
JSON
for words in "64 guests" "by state: paused 1, running 63" "h1 16, h2 16, h3 16, h4 16" g0001 \
    "h2, h3  stale" "h2, h3  SUSPENDED on h3"; do
    answers 0 "$words" botella status
done
(($(wc -l <"$dir/last.out") <= 24)) || fail "status is too long"

echo "# show is JSON also without --json"
answer guest.show <<<'{"name":"web"}'
[[ $(botella show web | jq -r .name) == web ]] || fail "show is not JSON"

echo "# a result without a formatter"
answer task.show <<<'{"id":"h1:1","call":"new.verb","target":"web","owner":"root","state":"done",
 "started_ms":0,"ended_ms":1500,"result":{"name":"web","held":false,"why":null,"memory_bytes":2048,
 "paused_by":["a","b"],"disks":[{"file":"x"},{"file":"y"}]}}'
prints 0 task show h1:1 <<'TEXT'
Task: h1:1
Verb: new.verb
Target: web
Owner: root
State: done
Started: 1970-01-01 00:00:00
Duration: 1.5 s

name: web
held: no
memory_bytes: 2048 (2.0 KiB)
paused_by: a, b
disks:
 file: x

 file: y
TEXT

echo "# the host is named if it is another one"
answer guest.start <<<'{"guest":"web","state":"running","host":"h1","task":"h1:1"}'
prints 0 start web <<<'web: running'
answer guest.start <<<'{"guest":"web","state":"running","host":"h2","task":"h2:1"}'
prints 0 start web <<<'web: running on h2'
answer guest.console <<<'{"serial":"/run/s","host":"h2"}'
answers 3 "ssh -t h2 botella console web --volume fast" botella console web --volume fast

echo "# tasks"
answer guest.migrate <<<'{"guest":"web","from":"h1","to":"h2","task":"h1:2"}'
prints 0 migrate web h2 --no-wait <<<'Started task h1:2. To follow it: botella task wait h1:2'
sent 'guest.migrate {"guest":"web","no_wait":true,"to":"h2"}'
answer guest.stop <<<'{"guest":"web","state":"x","incomplete":{"number":-16,"message":"in part"}}'
prints 3 stop web <<<'web: x'
answers 3 "botella: in part" botella stop web --json
task='"id":"h1:2","call":"guest.stop","target":"web","owner":"root","started_ms":0,"ended_ms":1500'
failed="{$task"',"state":"failed","error":{"number":-16,"message":"it is busy"}}'
answer task.list <<<"{\"tasks\":[$failed],\"unreachable\":[\"h3\"]}"
prints 0 tasks <<'TEXT'
TASK VERB TARGET OWNER STATE STARTED DURATION
h1:2 stop web root failed 1970-01-01 00:00:00 1.5 s it is busy
TEXT
answers 0 "unreachable: h3" botella tasks
answer task.show <<<"$failed"
answers 0 "it is busy" botella task show h1:2
answer task.wait <<<"$failed"
answers 3 "task h1:2 failed: it is busy" botella task wait h1:2
answer task.wait <<<"{$task"',"state":"done","result":{"guest":"web","state":"stopped"}}'
prints 0 task wait h1:2 <<<'web: stopped'
answer task.cancel <<<"{$task"',"state":"cancelled"}'
prints 0 task cancel h1:2 <<<'Task h1:2 was cancelled.'

echo "# failover history"
answer failover.history <<'JSON'
[{"host":"h1","by":"h2","wall_ns":60000000000,"zero":"last_beat","zero_ns":1000000,
  "times":{"fenced":9000000,"last_beat":1000000},
  "guests":{"web":{"to":"h3","running":21000000},"db":{"to":"h2","running":31000000}}}]
JSON
prints 0 failover history <<'TEXT'
1970-01-01 00:01:00 host h1, recorded by h2; times since its last heartbeat:
 last_beat +0.0 ms
 fenced +8.0 ms
 guest db, to h2
 running +30.0 ms
 guest web, to h3
 running +20.0 ms
TEXT

echo "# events that arrive while the list is fetched are printed once"
event() {
    printf '{"host":"h2","seq":%s,"time_ms":%s,"actor":"root",' "$1" "$1"
    printf '"event":"e","guest":"%s","text":"t"}' "${2:-web}"
}
answer events.list <<<"{\"events\":[$(event 1),$(event 2)]}"
echo "[$(event 2),$(event 3)]" >"$ANSWERS/events.list.before"
echo "[$(event 4 db),$(event 5)]" >"$ANSWERS/events.list.after"
"$builddir/cli/botella" events --follow --guest web --root "$dir/a" >"$dir/followed" &
running["follow"]=$!
wait_until grep -q "h2 #5" "$dir/followed"
diff -u - <(tr -s ' ' <"$dir/followed") <<'TEXT' || fail "events --follow"
1970-01-01 00:00:00.001 h2 #1 root e t
1970-01-01 00:00:00.002 h2 #2 root e t
1970-01-01 00:00:00.003 h2 #3 root e t
1970-01-01 00:00:00.005 h2 #5 root e t
TEXT
kill_hard follow
"$builddir/cli/botella" events --follow --json --root "$dir/a" >"$dir/followed.json" &
running["follow"]=$!
wait_until grep -qxF "$(event 5)" "$dir/followed.json"
[[ $(wc -l <"$dir/followed.json") == 4 ]] || fail "--json --follow prints only new events"
echo ok
