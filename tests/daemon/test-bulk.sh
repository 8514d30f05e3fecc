#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Bulk actions: one task with a result for each guest, which can be cancelled and repeated.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/access/common.sh"

cluster lab a b
volume one a b
volume two a b
for guest in g1 g2 g3 g4; do stopped_guest a $guest tags=shop --volume one; done
stopped_guest a other tags=office --volume one

outcomes='([.result.guests[].outcome] | join(" "))'
has_snapshot() { holds "any(.snapshot == \"$2\")" a snapshot ls "$1"; }
# bulk ARGUMENTS: calls guest.bulk on host a, and prints the answer.
bulk() { jq -nc "{id: 1, call: \"guest.bulk\", args: $1}" | send; }
last_task() { get '.tasks[-1].id' a tasks --fold; }

# hold GUEST: its definition stays locked, so that its call waits, until `release`.
hold() {
    exec 7>>"$dir/a/one/.locks/$1"
    flock 7
}
release() { exec 7>&-; }
# held_snapshots NAME: prints a task that is done with g1, and waits for g2.
held_snapshots() {
    local task
    task=$(bulk "{tag: \"shop\", call: \"snapshot.create\", args: {snapshot: \"$1\"},
        parallel: 1, no_wait: true}" | jq -r .result.task)
    wait_until holds "$outcomes == \"done running waiting waiting\"" b task show "$task" >&2
    echo "$task"
}

case_one_task() {
    expect 0 "g4: done" a snapshot create --tag shop
    assert '.tasks[-1] | .action == "snapshot.create" and .target == "shop" and
        .counts == {total: 4, succeeded: 4, failed: 0, warned: 0}' b tasks --fold
    task=$(last_task)
    assert "[.tasks[] | select(.part_of == \"$task\")] | length == 4" b tasks
    name=$(get .result.args.snapshot b task show "$task")
    check has_snapshot g4 "$name"
    expect 3 "no guest that failed" a task retry "$task"
    expect 0 "" a snapshot delete --tag shop "$name"
    reports '[]' . a snapshot ls g1
}

case_a_failure_stops_no_other() {
    a snapshot create g2 twice >/dev/null
    expect 1 "botella task retry" a snapshot create g1,nothing,g2,g3 twice
    task=$(last_task)
    reports '"done failed failed done"' "$outcomes" a task show "$task"
    a snapshot delete g2 twice >/dev/null
    expect 1 "g2: done" b task retry "$task"
    reports '"failed done"' "$outcomes" a task show "$(last_task)"
    expect 3 "was repeated as" a task retry "$task"
}

case_bad_orders() {
    local order
    for order in '{guests: ["g1"], call: "guest.set"}' '{call: "guest.stop"}' \
        '{guests: [1], call: "guest.stop"}' '{guests: ["g1"], call: "guest.move"}' \
        '{guests: ["g1"], call: "guest.delete", args: {keep_disk: true}}' \
        '{guests: ["g1"], call: "guest.stop", args: {guest: "other"}}' \
        '{guests: [range(8193) | "g1"], call: "guest.stop"}'; do
        is "$(bulk "$order" | jq -r .error.code)" EINVAL "$order"
    done
    is "$(bulk '{guests: [range(2000) | "g1"], call: "guest.tag", args: {remove: "none"}}' |
        jq -r "$outcomes")" "done" "a long list"
    expect 2 "either" a snapshot create g1 x --tag shop
    expect 2 "arguments are missing" a move --tag shop
    expect 2 "cannot be a tag" a tag g1 --add Producción
}

case_tags() {
    expect 0 "" a tag --tag shop --add red,blue
    expect 0 "" b tag g1 g2 --remove red --add blue
    reports '["shop,blue","shop,blue","shop,red,blue","shop,red,blue","office"]' 'map(.tags)' a list
    # Concurrent changes of one guest all survive.
    a tag other --add x >/dev/null &
    check b tag other --add y
    wait $!
    reports '["office","x","y"]' '.tags / "," | sort' a show other
}

case_rights_for_each_guest() {
    token=$(new_token clerk)
    a grant add token:clerk owner --guest g1 >/dev/null
    a grant add token:clerk operator --guest g2 >/dev/null
    expect 3 "permission denied" as "$token" a snapshot create g1,g2,other clerk
    assert "$outcomes == \"done failed failed\" and .result.guests[2].guest_uuid == null" \
        as "$token" a task show "$(last_task)"
    reports '[]' . a snapshot ls other
    reports '["g1","g2"]' 'map(.guest)' as "$token" a stop --tag shop
    a snapshot create g3,g4 private >/dev/null
    denied as "$token" a task show "$(last_task)"
    denied as "$token" a task retry "$(last_task)"
}

# withdrawn TOKEN NAME COMMAND...: the command runs while a bulk snapshot of the token waits for g2.
withdrawn() {
    local client
    hold g2
    as "$1" a snapshot create --tag shop "$2" --parallel 1 &>/dev/null 7>&- &
    client=$!
    wait_until is_held_at_g2 "$2"
    expect 0 "" "${@:3}"
    release
    wait $client || :
    task=$(last_task)
}
is_held_at_g2() {
    holds ".result.args.snapshot == \"$1\" and $outcomes == \"done running waiting waiting\"" \
        a task show "$(last_task)"
}

replace_token() {
    a token revoke "$1"
    new_token "$@"
}

case_rights_are_withdrawn_meanwhile() {
    token=$(new_token boss)
    a grant add token:boss administrator --cluster >/dev/null
    withdrawn "$token" demoted b grant rm token:boss --cluster
    reports '"done done failed failed"' "$outcomes" a task show "$task"

    echo "# also in a repetition that another host has passed on"
    a grant add token:boss administrator --cluster >/dev/null
    withdrawn "$token" kept a grant add token:clerk viewer --guest other
    reports '"done done done done"' "$outcomes" a task show "$task"
    expect 1 "" a snapshot create g1,g2,g3,g4 kept --parallel 1
    task=$(last_task)
    a snapshot delete --tag shop kept >/dev/null
    hold g2
    as "$token" b task retry "$task" --no-wait >/dev/null 7>&-
    wait_until is_held_at_g2 kept
    b token revoke boss >/dev/null
    release
    expect 1 "g3: failed: not logged in" a task wait "$(last_task)"

    echo "# a token whose rights come from a group"
    token=$(new_token member --groups shop-team)
    a grant add shop-team owner --tag shop &>/dev/null
    withdrawn "$token" revoked b token revoke member
    reports '"done done failed failed"' "$outcomes" a task show "$task"

    echo "# a token that has leaked is replaced by one with the same name"
    token=$(new_token member --groups shop-team)
    withdrawn "$token" replaced replace_token member --groups shop-team
    reports '"done done failed failed"' "$outcomes" a task show "$task"

    echo "# a session that is revoked, but not one that is ended by its user"
    pam_account "$dir/a/etc/botella" nobody secret
    a grant add user:nobody administrator --cluster &>/dev/null
    token=$(login nobody secret)
    withdrawn "$token" left as "$token" a logout
    reports '"done done done done"' "$outcomes" a task show "$task"
    withdrawn "$(login nobody secret)" dismissed b session revoke nobody
    reports '"done done failed failed"' "$outcomes" a task show "$task"

    echo "# also if the session is another host's, and its user has logged out"
    pam_account "$dir/b/etc/botella" nobody secret
    token=$(b login nobody <<<secret)
    expect 1 "" a snapshot create g1,g2,g3,g4 left --parallel 1
    task=$(last_task)
    a snapshot delete --tag shop left >/dev/null
    hold g2
    as "$token" b task retry "$task" --no-wait >/dev/null 7>&-
    wait_until is_held_at_g2 left
    check as "$token" b logout
    check b session revoke nobody
    release
    expect 1 "g3: failed: not logged in" a task wait "$(last_task)"
}

case_cancel() {
    hold g2
    task=$(held_snapshots cancelled)
    expect 3 "still running" a task retry "$task"
    token=$(new_token operator)
    a grant add token:operator operator --cluster >/dev/null
    denied as "$token" a task cancel "$task"
    expect 0 "" b task cancel "$task" --no-wait
    release
    expect 1 "g3: cancelled" b task wait "$task"
    reports '"done done cancelled cancelled"' "$outcomes" a task show "$task"

    # The repetition follows a renamed guest, and spares the one that has taken its name.
    a rename g3 g5 >/dev/null
    stopped_guest a g3 --volume one
    expect 0 "" a task retry "$task"
    check has_snapshot g5 cancelled
    reports '[]' . a snapshot ls g3
    a delete g3 --yes --purge >/dev/null
    a rename g5 g3 >/dev/null
}

# A checkpoint that is still being synced must not replace the result.
case_it_has_ended_before_botellad_dies() {
    stop_daemon a
    start_daemon a env "BAD_DISK=$dir/a" "LD_PRELOAD=$builddir/tests/daemon/bad-disk.so"
    wait_until holds 'length == 4' a list --tag shop
    : >"$dir/a/stall-syncs"
    task=$(bulk '{guests: ["g1"], call: "snapshot.create"}' | jq -r .result.task)
    rm "$dir/a/stall-syncs"
    a token create behind-the-checkpoint >/dev/null

    kill_hard a
    start_daemon a
    assert ".state == \"done\" and $outcomes == \"done\"" a task show "$task"
    wait_until holds 'length == 4' a list --tag shop
    wait_until holds '.unreachable == []' b tasks
}

case_its_botellad_dies() {
    hold g2
    task=$(held_snapshots crashed)
    kill_hard a
    release
    start_daemon a
    assert ".state == \"failed\" and $outcomes == \"done unknown waiting waiting\"" \
        a task show "$task"
    check has_alarm a task.interrupted
    expect 0 "g4: done" a task retry "$task"
    wait_until no_alarm a task.interrupted # b has raised it too, until it hears from a again
    reports '[]' 'map(select(.snapshot == "crashed"))' a snapshot ls g2
    expect 0 "g2: done" a task retry "$task" --unknown
    reports '"done"' "$outcomes" a task show "$(last_task)"
    for guest in g1 g2 g3 g4; do check has_snapshot $guest crashed; done
    wait_until holds '.unreachable == []' a tasks
    wait_until holds '.unreachable == []' b tasks
}

case_its_host_dies() {
    hold g2
    task=$(held_snapshots orphaned)
    a tag other --add synced >/dev/null # it is answered once b has all that a knows
    check no_alarm b task.interrupted
    kill_hard a
    release
    wait_until alarm_says b "botella task show $task"
    assert "any(.tasks[]; .id == \"$task\" and .state == \"failed\")" b tasks --fold
    reports '"done unknown unknown unknown"' "$outcomes" b task show "$task"
    denied as "$(b token create nobody --json | jq -r .token)" b task retry "$task" --unknown
    expect 3 "add --unknown" b task retry "$task"
    expect 0 "g4: done" b task retry "$task" --unknown
    check no_alarm b task.interrupted

    echo "# the host returns, and does not repeat it again"
    start_daemon a
    wait_until no_alarm a task.interrupted
    expect 3 "was repeated as task b:" a task retry "$task"
    for guest in g1 g2 g3 g4; do check has_snapshot $guest orphaned; done
    wait_until holds '.unreachable == []' a tasks
    wait_until holds '.unreachable == []' b tasks
}

case_moves() {
    expect 0 "" a move g1 two
    task=$(get .task a move --tag shop two --no-wait)
    expect 0 "g1: skipped" b task wait "$task"
    reports '["two"]' 'map(.volume_label) | unique' a list --tag shop
}

case_tagged_guests_keep_their_start_order() {
    a tag g1 g2 g3 --add tier >/dev/null
    a set g1 start.order=200 >/dev/null
    a set g3 start.order=10 >/dev/null
    reports '["g3","g2","g1"]' 'map(.guest)' b start --tag tier
    reports '["g1","g2","g3"]' 'map(.guest)' b suspend --tag tier
    reports '["g1","g3"]' 'map(.guest)' b resume g1 g3
    expect 0 "" a stop --tag tier
}

case_guests_that_need_no_change() {
    a start g1 g2 >/dev/null
    a suspend g1 >/dev/null
    expect 0 "" a pause --tag tier
    expect 0 "" a suspend --tag tier
    reports '"done skipped skipped"' "$outcomes / \" \" | sort | join(\" \")" \
        a task show "$(last_task)"
    expect 0 "its saved memory was discarded" a stop --tag tier

    a snapshot create g2 some >/dev/null
    expect 1 "has no snapshot some" a snapshot delete g1,g3 some
    expect 0 "warning: g1: guest g1 has no snapshot some" a snapshot delete --tag tier some
    reports '"skipped done skipped"' "$outcomes" a task show "$(last_task)"
}

case_power_and_migration() {
    expect 0 "g2: running" a start g1 g2 --parallel 2
    settle_locks
    expect 1 "" a bulk-migrate g1 nothing --to b --json
    result '(.moved | map(.guest)) == ["g1"] and (.left | map(.guest)) == ["nothing"]'
    task=$(field .task)
    assert "[.records[] | select(.part_of == \"$task\") | .host] == [\"a\"]" \
        b history tasks --guest g1 --fold
    assert 'map(.task | test("^[ab]:")) == [true, true]' a stop g1 g2 --no-wait
    wait_until state_is a g1 stopped
}

run_cases one_task a_failure_stops_no_other bad_orders tags rights_for_each_guest \
    rights_are_withdrawn_meanwhile cancel it_has_ended_before_botellad_dies its_botellad_dies \
    its_host_dies moves tagged_guests_keep_their_start_order guests_that_need_no_change \
    power_and_migration
