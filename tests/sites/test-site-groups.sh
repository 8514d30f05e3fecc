#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The guests of a group share each point, and fail over to one that all of them have.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
source "$srcdir/tests/rig/sites.sh"
need socat
two_sites
pair_sites

# count FOLDER...: on the disk of each in turn.
count() {
    local n folder
    for ((n = 1; ; n++)); do
        for folder; do
            printf '%08d' $n | dd of="$folder/disk0.img" bs=8 seek=1024 conv=notrunc status=none
        done
    done
}
counted() { echo $((10#$(dd if="$1" bs=8 skip=1024 count=1 status=none))); }
# in_step DISK...: no disk is ahead of the one before it, and the first at most 1 ahead of the last.
in_step() {
    local disk counts=()
    for disk; do counts+=("$(counted "$disk")"); done
    if ((counts[0] - counts[-1] > 1)) || ! printf '%s\n' "${counts[@]}" | sort -rnC; then
        fail "the disks are of different instants: ${counts[*]}"
    fi
}
point_of() { b site replicas east "$1" --json | jq -r '.replicas[0].points[0].point'; }

new_guest front 8M tags=app
new_guest store 8M tags=prod,app
expect 0 "" a start store
expect 2 "--group needs --tag" a site protect west front --group
expect 0 "protects group app" a site protect west --tag app --group --rpo 24h
is_ok() { a site status --json | jq -e '[.guests[] | .state + .group] == ["okapp", "okapp"]'; }
wait_until is_ok
expect 0 "" a site sync west front --json
result_is .idle true

echo "# one instant"
count a/fast/vms/{front,store} &
running[count]=$!
for _ in {1..6}; do
    expect 0 "" a site sync west store
    [[ $(point_of front) == "$(point_of store)" ]] || fail "the points differ"
    in_step "$(newest b front)" "$(newest b store)"
done

echo "# also on several hosts and volumes"
kill_hard count
via=a join_host a2
power_on a2 fast
volume slow a a2
new_guest log 8M
expect 0 "" a move log slow
expect 0 "" a set log tags=app
wait_until a start front --on a2 # once it has asked the other site
disks=(a2/fast/vms/front a/fast/vms/store a/slow/vms/log)
count "${disks[@]}" &
running[count]=$!
has_counted() { (($(counted "${disks[2]}/disk0.img") > 0)); }
wait_until has_counted
for guest in front store front store; do
    expect 0 "" a site sync west $guest
    in_step "$(newest b front)" "$(newest b store)" "$(newest b log)"
done
kill_hard count
expect 0 "" a site sync west store
expect 0 "" a site sync west store --json
result_is .idle true
expect 0 "" a disk grow front 0 16M
expect 0 "" a migrate store a2
expect 0 "" a site sync west log --json
result_is '[.idle, .changed_bytes, .compared_bytes]' '[false,0,0]'
same_file "$(newest b front)" a2/fast/vms/front/disk0.img
expect 0 "" on a2 snapshot ls front --json
result_is length 1
expect 0 "" a migrate store a

echo "# a hold ends by itself, and says so"
hold='{"id": 1, "call": "snapshot.hold", "args": {"paths": ["vms/log/disk0.img"], "snapshot": "s"}}'
has_answered() { grep -q '"result"\|"error"' hold.log; }
(echo "$hold" && wait_until has_answered) |
    socat - UNIX-CONNECT:a/run/botella/volume-slow.sock >hold.log
grep -q '"released": *false' hold.log || fail "the hold has answered: $(<hold.log)"
expect 0 "" a delete log --all --yes
expect 0 "" a stop front
kill_hard a2
count a/fast/vms/{front,store} &
running[count]=$!
wait_until is_ok # so no further cycle is due
shared=$(point_of store)

echo "# while one member cannot be received, the common point stays"
exec {busy}<>"$(replica b store)/disk0.img"
for _ in {1..4}; do expect 3 "guest store of its group" a site sync west front; done
exec {busy}>&-
[[ $(point_of front) != "$shared" ]] || fail "front has no newer point"
has_snapshots store 2 || fail "snapshots pile up: $(snapshots store)"
kill_hard count
# The replica of the deleted guest neither hinders the others nor draws them back.
b site test east --tag app --json >last.out || true
result_is '[.guests[] | select(.replica == "front" or .replica == "store") | [.ok, .point]]' \
    "[[true,\"$shared\"],[true,\"$shared\"]]"
expect 0 "" b site remove east log --yes
expect 0 "" b site test east front --newest --json
result_is .guests[0].point "\"$(point_of front)\""
power_off a
expect 0 "which the rest of its group lacks" b site failover east --tag app --yes
in_step b/far/vms/front/disk0.img b/far/vms/store/disk0.img
check state_is b store running
