#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# --limit, --cursor and --filter on two hosts, for root and for a caller who sees only some guests.
source "$(dirname "$0")/../rig/rig.sh"
cluster lab a b
volume fast b --size 1G

# pages ITEMS KEY EXPECTED COMMAND...: that key of each item, with "|" between the pages.
pages() {
    local cursor='' found='' page round
    for ((round = 0; round < 20; round++)); do
        expect 0 "" "${@:4}" --json --cursor "$cursor"
        page=$(field "$1 | .[] | $2")
        [[ -z $page ]] || found+=${found:+|}$page
        cursor=$(field "$1 | .[-1].next_cursor // empty")
        [[ $cursor ]] || break
    done
    is "$found" "$3" "the pages of ${*:4}"
}

for guest in g1:shop g2:other g3:other g9:shop g10:shop; do
    expect 0 "" b create "${guest%:*}" memory=32M "tags=${guest#*:}" --disk 1M
    expect 0 "" b snapshot create "${guest%:*}" first
    expect 0 "" b rollback "${guest%:*}" first --yes
done
expect 0 "" b snapshot create g1 second
expect 0 "" a grant add shop viewer --tag shop
secret=$(a token create shop --groups shop --json | jq -er .token)
shop() { BOTELLA_TOKEN=$secret a "$@"; }

pages . .name 'g1 g2|g3 g9|g10' a list --limit 2
pages . .name 'g1 g9|g10' shop list --limit 2
pages . .name 'g1|g10' a list --limit 1 --filter 'tags!=other,name=g1*'
pages . .name '' shop list --limit 1 --filter tags=other
expect 0 "" a list --json --filter tags=other
is "$(field '.[].name')" "g2 g3" "a filter without a limit"

echo "# relayed, merged, and without botellad"
pages . .snapshot 'first|second' a snapshot ls g1 --limit 1
pages . .snapshot 'first|second' b snapshot ls "$dir/b/fast/vms/g1/disk0.img" --limit 1
pages .tasks .target 'g10 g1|g9 g10|g3 g9|g2 g3|g1 g2|g1' a tasks --limit 2
pages .tasks .target 'g10 g1|g9 g10|g1 g9|g1' shop tasks --limit 2
pages .records .args.guest 'g9 g10|g2 g3|g1' a audit --call guest.create --limit 2
pages .events .guest 'g10 g1|g1 g9' shop events --filter event=guest.snapshot --limit 2
has_history() { a history tasks --json | jq -e '.records | length == 11'; }
wait_until has_history
pages .records .target 'g10 g1|g9 g10|g3 g9|g2 g3|g1 g2|g1' a history tasks --limit 2
pages .records .target 'g1|g10|g10|g1|g1' shop history tasks --limit 1 --filter 'target=g1*'

echo "# a match that is older than one answer of the log"
jq -nc 'range(1; 2300) | {time_ms: (1 + ./3 | floor), actor: "u\(.)@a", call: "job.delete",
    host: "a", outcome: "ok", duration_ms: 0}' >"$dir/a/var/lib/botella/audit.jsonl.1"
pages .records .actor 'u111@a u1111@a u2111@a' a audit --filter 'actor=u*111@a'

echo "# the item of a cursor is deleted"
cursor=$(a list --limit 2 --json | jq -r '.[-1].next_cursor')
expect 0 "" b delete g2 --yes
expect 0 "For the next page: --cursor" a list --limit 1 --cursor "$cursor"
grep -q '^g3 ' "$dir/last.out" || fail "the next page does not begin with g3"
expect 2 "next_cursor of a page of host.list" a host ls --cursor "$cursor"
expect 2 'cannot filter by "nmae"' a list --filter nmae=g1
expect 2 "cannot be combined" a events --follow --filter host=a

kill_hard b
pages . .label fast b volume ls --filter 'label=f*'
pages . .label '' b volume ls --filter label=slow
