#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What is stored about a guest follows a rename, and passes neither to the next guest of its name
# nor to a copy.  CASES selects some.
# shellcheck disable=SC2154,SC2317 # common.sh sets dir; the cases are called by name
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/devices/common.sh"
cluster bottle a b
volume one a b --size 1G
volume two a b --size 1G
vms=$dir/a/one/vms state=$dir/a/var/lib/botella

create() { expect 0 "" a create "$@" --volume one memory=32M display=none --disk 4M; }
gives() { [[ $(get "${@:2}") == "$1" ]]; }
token() { get .token a token create "$1" --groups "$1"; }
as() { BOTELLA_TOKEN=$1 "${@:2}"; }
run_once() { expect 0 "" a start "$1" && expect 0 "" a stop "$1"; }
# replace OLD NEW [KEY=VALUE...]: renames a guest, and gives its name to another.
replace() { expect 0 "" a rename "$1" "$2" && create "$1" "${@:3}"; }
# copy GUEST NAME OWNER
copy() {
    cp -a "$vms/$1" "$dir/a/one/copy"
    sed -i "s/^name = .*/name = $2/; s/^owner = .*/owner = $3/" "$dir/a/one/copy/guest.conf"
    mv "$dir/a/one/copy" "$vms/$2"
    expect 0 "" a list --refresh
    expect 0 "" b list --refresh
}
restart() {
    start_daemon a
    wait_until knows_mounts a 4
    wait_until knows_mounts b 4
    expect 0 "" a list --refresh
}
# The guests of the records about a start or a move.
named='[(.events // .tasks // .records)[] | select(.event == "guest.state" or
    (.call // "" | test("start|move"))) | .guest // .args.guest] | unique | join(" ")'

case_alarms() {
    local ours theirs word count='[.alarms[] | tostring | select(test("same UUID"))] | length'
    ours=$(token twins) theirs=$(token others)
    create twin owner=twins
    copy twin twin2 twins
    wait_until gives 1 "$count" as "$ours" b alarm ls
    wait_until gives 1 "$count" as "$ours" a alarm ls
    for word in volume host a; do create "$word" owner=others; done
    is "$(get "$count" as "$ours" b alarm ls)" 1
    is "$(get "$count" as "$ours" b status)" 1
    is "$(get '.alarms[0].subjects[1].guest_uuid' as "$ours" a alarm ls)" "$(get .uuid a show twin)"
    create maintenance owner=others
    expect 0 "" a host maintenance a on
    is "$(get '"\(.alarms) \(.alarm_details)"' as "$theirs" b status)" "[] []"
    is "$(get .alarms as "$theirs" b alarm ls)" "[]"
    is "$(get '[.alarm_details[].kind]' as "$ours" b status)" '["guest.same_uuid"]'
    expect 0 "" a host maintenance a off
    wait_until gives 2 '.records | length' b history events --type host.maintenance
    for word in "$ours" "$theirs"; do
        is "$(get .events as "$word" b events)" "[]"
        is "$(get .records as "$word" b history events)" "[]"
    done
    rm -r "$vms/twin2"
}

# A deployment names guests that the template's owner need not see.
case_deployment() {
    local owner kinds='[(.events // .records)[].event] | join(" ")'
    owner=$(token moulders)
    create mould owner=moulders
    expect 0 "" a template mould
    expect 0 "" a create cast --from mould
    wait_until gives "template mould: deployed as cast on volume one" '.records[0].text' \
        b history events --type template.deployed
    is "$(get "$kinds" as "$owner" b events)" guest.template
    is "$(get "$kinds" as "$owner" b history events)" guest.template
}

# follows GUEST COMMAND...: checks a list that takes --guest.
follows() {
    is "$(get "$named" b "${@:2}" --guest "$1-2")" "$1-2"
    is "$(get "$named" b "${@:2}" --guest "$1")" ""
}
# with_past GUEST: makes GUEST-2, which was GUEST, and a new GUEST; sets their owners' tokens.
with_past() {
    first=$(token "$1-first") second=$(token "$1-second")
    create "$1" "owner=$1-first"
    run_once "$1"
    expect 0 "" a disk move "$1" 0 two
    "${2:-:}"
    replace "$1" "$1-2" "owner=$1-second"
}
# is_private GUEST COMMAND...
is_private() {
    is "$(get "$named" as "$second" "${@:2}")" ""
    is "$(get "$named" as "$first" "${@:2}")" "$1-2"
}

case_events() {
    with_past ev
    is_private ev b events
    follows ev events
    expect 0 "guest ev: running (now ev-2)" a events --guest ev-2
    expect 0 "renamed to ev-2" a events --guest ev-2
}

case_tasks() {
    local id
    with_past ta
    is_private ta b tasks
    id=$(get '.tasks[-1].id' as "$first" b tasks)
    is "$(get .target as "$first" b task show "$id")" ta-2
    expect 3 "permission denied" as "$second" b task show "$id"
}

case_history() {
    local kind
    with_past hi
    for kind in events tasks audit; do follows hi history "$kind"; done
    is_private hi b history events
    expect 0 "" a delete hi --yes
    create hi
    is "$(get '[.records[].call]' b history audit --guest hi)" '["guest.create"]'
}

case_audit() {
    with_past au
    follows au audit
}

# Makes the files of host a those of a version that stored only names.
strip_uuids() {
    local file
    kill_hard a
    for file in "$state"/{events.jsonl,tasks/*.json}; do
        jq -c 'del(.guest_uuid, .volume_uuid)' "$file" >"$dir/stripped"
        cp "$dir/stripped" "$file"
    done
    rm -f "$state/first-names.json"
    restart
    is "$(get "$named" as "$first" a events)" ol
}
case_old_files() {
    with_past ol strip_uuids
    is_private ol a events
    wait_until grep -q '"ol"' "$state/first-names.json"
    kill_hard a
    restart
    is_private ol a tasks
    is "$(get "$named" a events --guest ol-2)" ol-2
}

case_copy() {
    local theirs
    theirs=$(token copier)
    create co owner=maker
    run_once co
    expect 0 "" a history events
    copy co co2 copier
    is "$(get "$named" as "$theirs" b history events)" ""
    is "$(get "$named" as "$theirs" b events)" ""
    is "$(get "$named" b history events --guest co2)" ""
    is "$(get "$named" b history events --guest co)" co
    expect 3 "same UUID" a start co2
    rm -r "$vms/co2"
    expect 0 "" a list --refresh
    is "$(get '[.records[] | select(.outcome == "failed")]' a history audit --guest co)" "[]"
}

case_logs() {
    local kind
    create lo
    run_once lo
    for kind in console qemu; do echo private >>"$state/log/lo.$kind.log"; done
    replace lo lo-2
    run_once lo
    ! grep private "$state"/log/lo.*.log || fail "the new guest has the old one's logs"
    run_once lo-2
    expect 0 "" a rename lo-2 lo-3
    run_once lo-3
    is "$(grep -l private "$state"/log/lo-3.*.log | wc -l)" 2
}

states() { for name; do get .state a show "$name"; done | xargs; }

case_drain() {
    local name
    for name in dr gone older; do
        create "$name" migrate=off shutdown.timeout=1s
        expect 0 "" a start "$name"
    done
    expect 0 "3 suspended" a host drain
    jq 'del(.guests[] | select(.guest == "older") | .uuid)' "$state/drained.json" >"$dir/stripped"
    cp "$dir/stripped" "$state/drained.json"
    replace dr dr-2
    expect 0 "" a delete gone --yes
    create gone
    expect 0 "" a host undrain
    is "$(states dr-2 dr gone older)" "running stopped stopped running"
    for name in dr-2 older; do expect 0 "" a stop "$name"; done
}

either_runs() { [[ $(states "$@") == *running* ]]; }
# pending GUEST DELAY: host a is about to start it, and its botellad is frozen.
pending() {
    create "$1" start=auto "start.delay=$2"
    kill_hard a
    rm "$dir/a/run/botella/started.json" # as after a new mount
    start_daemon a
    wait_until grep -q "\"$1\"" "$dir/a/run/botella/started.json"
    kill -STOP "${running[a]}"
    cp -a "$vms/$1" "$dir/a/one/copy"
    sed -i "s/^uuid = .*/uuid = $(</proc/sys/kernel/random/uuid)/" "$dir/a/one/copy/guest.conf"
    sed -i "s/^name = .*/name = $1-2/" "$vms/$1/guest.conf"
    mv "$vms/$1" "$vms/$1-2"
    mv "$dir/a/one/copy" "$vms/$1"
}
starts_renamed() {
    wait_until either_runs "$1" "$1-2"
    is "$(states "$1" "$1-2")" "stopped running"
    expect 0 "" a stop "$1-2"
    expect 0 "" a set "$1" start=manual
    expect 0 "" a set "$1-2" start=manual
}
case_autostart() {
    pending st 5s
    kill -CONT "${running[a]}"
    starts_renamed st
}
case_autostart_file() {
    pending sf 5s
    kill_hard a
    restart
    starts_renamed sf
}

case_rehearsal() {
    local clone worker
    local runs='map(select(.state == "running" and (.name | test("^rehearsal-"))).name)'
    create re
    expect 0 "" b start re
    wait_until a failover rehearse --on a --guest re --expect never --timeout 1h --no-wait
    wait_until gives 1 "$runs | length" a list
    clone=$(get "${runs}[0]" a list)
    worker=$(pgrep -P "${running[a]}" botella-backup)
    kill -STOP "$worker" # its clean-up waits until the name is taken
    expect 0 "" a stop "$clone"
    replace "$clone" kept
    kill -CONT "$worker"
    wait_until gives "" '.tasks[] | select(.state == "running") | .id' a tasks
    kill_hard a
    restart
    is "$(states "$clone" kept)" "stopped stopped"
    expect 0 "" b stop re
}

case_timeline() {
    create ti
    expect 0 "" b start ti
    power_off b
    wait_until gives "a running" '"\(.host) \(.state)"' a show ti
    told_failover a ti
    expect 0 "" a stop ti
    replace ti ti-2
    is "$(get '[.[].guests | keys[]]' a failover history)" '["ti-2"]'
}

run_cases alarms events tasks history audit old_files copy logs drain autostart \
    autostart_file deployment rehearsal timeline
