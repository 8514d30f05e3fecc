#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One cluster from every host: guests, names, callers, tasks, stale data and a failover's history.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/daemon/lab.sh
. "$(dirname "$0")/lab.sh"

# What is relative to the host that answers.
relative='del(.held, .record.ours)'
guest_is() { [[ $(b "$1" list --json | jq -r ".[] | select(.name == \"$2\") | $3") == "$4" ]]; }
task_is() { [[ $(b h4 task show "$1" --json | jq -r "$2") == "$3" ]]; }
only_qemus() { [[ $(qemus | xargs) == "$1" ]]; }
running_task() {
    task=$(b h4 tasks --running --json | jq -er ".tasks[] | select(.call == \"$1\") | .id")
}
restart_botellad() {
    # shellcheck disable=SC2046
    kill -9 $(pid_of "$1" botellad)
    until_true 20 "botellad on $1 to exit" gone "$1" botellad
    "${@:2}"
    lab_spawn "$1" "$LAB_DIR/$1/log/botellad.log" \
        env BOTELLA_CGROUP="${LAB_DIR##*/}/$1/guests" botellad --stderr --debug
    until_true 30 "the hosts to see each other" cluster_is_whole "${hosts[@]}"
}

begin_lab

test_say "the same guests everywhere"
b h4 create web memory=32M display=none --disk 4M --volume fast
b h2 create db10 memory=32M display=none
# Its memory takes some seconds to migrate.
b h2 create db2 memory=32M display=none migrate.bandwidth=256K migrate.max-downtime=50ms
b h1 start web
b h1 start db2
equal list '[["db2","running","h1"],["db10","stopped",null],["web","running","h1"]]' \
    "$(same_everywhere 'map([.name, .state, .host])' list)"
same_everywhere "map($relative)" list >/dev/null
same_everywhere ".guests | map($relative)" status >/dev/null
same_everywhere "$relative" show web >/dev/null
same_everywhere "$relative" show db10 >/dev/null
equal "the text of list" "$(b h1 list)" "$(b h4 list)"
equal "held" "true false" "$(for h in h1 h2; do b $h show web --json | jq .held; done | xargs)"
equal console h1 "$(b h3 console web --json | jq -r .host)"

test_say "the caller travels with a relayed call"
b h4 pause web
equal actor '["h1","root@h4"]' \
    "$(same_everywhere '.events | map(select(.state == "paused")) | last | [.host, .actor]' \
        events --guest web)"
equal audit "root@h4 h4 done" "$(jq -r 'select(.call == "guest.pause") |
    "\(.actor) \(.via) \(.outcome)"' "$LAB_DIR/h1/var-lib-botella/audit.jsonl")"
b h3 resume web
until_true 10 "the same events of the zone" \
    same_everywhere '.events | map(select(.host != "h4"))' events --limit 1000 >/dev/null
equal "events of another zone" "true false" "$(for host in h1 h2; do
    b $host events --limit 1000 --json | jq 'any(.events[]; .host == "h4")'
done | xargs)"
equal "sequence numbers" true "$(b h4 events --host h1 --limit 1000 --json |
    jq '.events | map(.seq) | . == [range(1; length + 1)]')"

test_say "changes behind botellad's back"
lab_on h3 sh -c "mkdir $VOLUME/vms/hand && sed -e 's/^name.*/name = hand/' \
    -e 's/^uuid.*/uuid = 6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162/' $VOLUME/vms/db10/guest.conf \
    >$VOLUME/vms/hand/guest.conf"
guest_is h3 hand .state stopped || test_fail "a guest made by hand is not listed"
lab_on h3 sh -c "echo 'memroy = 1G' >>$VOLUME/vms/hand/guest.conf"
until_true 30 "the typo to be seen" guest_is h4 hand '.errors | test("memroy")?' true
old=$(b h2 show db10 --json | jq -r .uuid)
lab_on h2 sed -i 's/^uuid.*/uuid = 7f2a3b1c-0d4e-4f5a-8b9c-1d2e3f405162/' \
    "$VOLUME/vms/db10/guest.conf"
refused 1 "there is no guest $old" b h2 delete "$old" --yes
lab_on h2 rm -r "$VOLUME/vms/hand"
guest_is h2 hand .state "" || test_fail "a guest removed by hand is listed"
until_true 10 "h4 to forget it" guest_is h4 hand .state ""

test_say "one name on two volumes"
lab_on h4 mkfs.botella -q --label outer --zone dmz --profile fast "$(array_source 1)"
UNIT=1 VOLUME=/vmfs/outer mount_volume h4
until_true 20 "h1 to hear of the volume" has_volume h1 4
b h1 create web memory=32M --volume outer
for verb in migrate stop show "snapshot ls"; do
    # shellcheck disable=SC2086
    refused 3 "web is on volumes .* choose one with --volume" b h1 $verb web
done
refused 3 "is not running" b h1 migrate web h2 --volume outer
refused 1 "no volume nix is mounted" b h1 stop web --volume nix
b h4 migrate web h2 --volume "$VOLUME/"
equal QEMUs "db2 h1 web h2" "$(qemus | xargs)"
b h1 delete web --volume outer --yes

test_say "a task outlives its caller, and can be cancelled from any host"
b h4 migrate db2 h2 >/dev/null 2>&1 &
until_true 20 "the migration's task" running_task guest.migrate
# shellcheck disable=SC2046
kill -HUP $(pid_of h4 "botella migrate")
wait $! && test_fail "the command was not ended"
until_true 20 "progress" task_is "$task" '.progress.total_bytes > 0' true
equal "cancel" "cancelled root@h4 db2" \
    "$(b h3 task cancel "$task" --json | jq -r '"\(.state) \(.owner) \(.target)"')"
until_true 20 "the destination's QEMU to exit" only_qemus "db2 h1 web h2"
refused 1 "cancelled" b h2 task wait "$task"
task=$(b h2 shutdown web --no-wait --json | jq -r .task)
refused 3 "cannot be cancelled" b h1 task cancel "$task"

test_say "while a botellad is down its guests are marked; its tasks end with the reason"
is_marked() {
    until_true 20 "web to be stale" guest_is h4 web '"\(.host) \(.stale_why)"' \
        "h2 host h2 does not respond"
    equal "show" "h2 true" "$(b h1 show web --json | jq -r '"\(.host) \(.stale)"')"
    refused 1 "h2, which cannot be reached" b h4 stop web
    equal "tasks" '["h2"]' "$(b h1 tasks --json | jq -c .unreachable)"
}
restart_botellad h2 is_marked
task_is "$task" '"\(.state) \(.error.message | test("restarted"))"' "failed true" ||
    test_fail "the shutdown has not failed: $(b h4 task show "$task")"
until_true 20 "web to be current" guest_is h4 web .stale false
b h4 stop web
b h2 start web

test_say "a cancelled evacuation tries no further guest"
b h1 set db10 migrate.bandwidth=256K migrate.max-downtime=50ms
b h1 start db10
evacuation=$(b h3 evacuate h1 --parallel 1 --no-wait --json | jq -r .task)
until_true 20 "its migration" running_task guest.migrate
equal "evacuation" "cancelled 0 2 1" "$(b h4 task cancel "$evacuation" --json | jq -r '[.state,
    (.result | .moved, .left, (.left | map(select(.why == "not tried any more"))) | length)] |
    join(" ")')"
b h4 stop db10
until_true 20 "the destination's QEMU to exit" only_qemus "db2 h1 web h2"

test_say "an evacuation continues after a restart of botellad"
task=$(b h3 evacuate h1 --no-wait --json | jq -r .task)
evacuation=$task
until_true 20 "its migration" running_task guest.migrate
restart_botellad h1 :
equal "evacuation" "done 0 true" "$(b h4 task wait "$evacuation" --json |
    jq -r '"\(.state) \(.result.left | length) \(.result.resumed)"')"
b h4 task wait "$task" --json >"$LAB_DIR/task.json" || grep restarted "$LAB_DIR/task.json" ||
    test_fail "the interrupted migration: $(<"$LAB_DIR/task.json")"
# h2 or h3: the plan may still count the memory that h3 gave to the interrupted migration.
to=$(b h4 show db2 --json | jq -er '.host | select(. != "h1")')
equal QEMUs "db2 $to web h2" "$(qemus | xargs)"
b h4 stop db2
b h2 start db2
b h4 status | grep "host h1: this host is in maintenance" || test_fail "h1's alarm is not on h4"
b h4 host maintenance h1 off

test_say "one history of a failover"
kill_host h2
hosts=(h1 h3 h4)
for guest in db2 web; do
    until_true 60 "$guest to run again" guest_is h4 $guest '"\(.state) \(.stale)"' "running false"
done
equal list "$(qemus)" "$(b h4 list --json | jq -r '.[] | select(.host) | "\(.name) \(.host)"')"
whole() {
    [[ $(b h4 failover history --json | jq '[.[-1].guests[].running | numbers] | length') == 2 ]]
}
until_true 10 "the history to be complete" whole
# shellcheck disable=SC2016 # a variable of jq
equal history '[1,["h1","h3"],["db2","web"],true]' "$(same_everywhere 'map(select(.host == "h2")) |
    [length, .[0].seen_by, (.[0].guests | keys), (.[0] | .zero_ns as $zero |
        [.times[], (.guests[][] | numbers)] | all(. - $zero | fabs < 60e9))]' failover history)"
equal "the text of the history" "$(b h1 failover history)" "$(b h4 failover history)"
equal actor failover "$(b h4 events --guest web --json |
    jq -r '.events | map(select(.state == "running")) | last | .actor')"
