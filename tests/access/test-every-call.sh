#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Sends every call to a botellad with every role on every kind of scope, inside and outside of it,
# and compares the answers with authority.txt.
source "$(dirname "$0")/../rig/rig.sh"
need socat
jq -Rn '[inputs | select(test("^[a-z]")) | split(" ") | {(.[2:][]): {role: .[0], reach: .[1]}}] |
    add' "$(dirname "$0")/authority.txt" >"$dir/authority.json"

# The calls are about the template, volume, zone and host "x".  Guest "near" is in the same zone,
# and guest "far" in zone "y".
cluster lab x --zone x
add_host y --zone y
volume x x --zone x
volume y y --zone y
for guest in x:x near:x far:y; do
    expect 0 "" on x create "${guest%:*}" memory=32M "tags=${guest%:*}" --volume "${guest#*:}"
done
expect 0 "" on x template x
"$builddir/tests/access/dump-calls" >calls.json
is "$(jq -r '[.[].call] | sort[]' calls.json)" "$(jq -r 'keys[]' authority.json)" "the calls"

# check_calls WHO TOKEN RANK REACHES: calls of these reaches are allowed up to this rank.
check_calls() {
    jq -c --arg auth "$2" 'to_entries[] |
        {id: .key, call: .value.call, args: (.value.args + {$auth})}' calls.json |
        socat -t 120 - UNIX-CONNECT:x/run/botella/users.sock >last.out
    is "$(jq -rs --slurpfile calls calls.json --slurpfile authority authority.json \
        --argjson rank "$3" --arg reaches "$4" '
        map(select(.progress | not)) | (length | select(. != ($calls[0] | length))), (.[] |
        (.error.message // "") as $message | $calls[0][.id].call as $call |
        $authority[0][$call] as {$role, $reach} |
        {none: 0, viewer: 1, operator: 2, owner: 3, administrator: 4}[$role] as $needed |
        (($call | test("^session.(login|enroll|methods|sso|sso_begin)$")) or
            ($needed <= $rank and any($reaches / " " | .[]; . == $reach))) as $allowed |
        select($allowed ==
            ($message | startswith(if $rank < 0 then "not logged in" else "permission denied:" end))
            or ($reaches == "any" and any(.result | .. | objects | .guest, .name; . == "near"))) |
        "\($call): allowed should be \($allowed): \($message)")' last.out)" "" "$1"
}

token=$(on x token create t --json | jq -r .token)
check_calls "no token" "" -1 ""
check_calls "no role" "$token" 0 any
# No task or deleted guest is named, so only a role on the cluster reaches "task" and "bin".
while IFS=: read -r scope reaches; do
    read -ra words <<<"$scope"
    rank=0
    for role in viewer operator owner administrator; do
        expect 0 "" on x grant add token:t "$role" "${words[@]}"
        check_calls "$role $scope" "$token" $((++rank)) "$reaches"
    done
    expect 0 "" on x grant rm token:t "${words[@]}"
done <<'SCOPES'
--guest far:any
--tag far:any
--tag unused:any
--zone y:any
--guest near:any near
--tag near:any new
--guest x:any guest
--tag x:any guest tag new
--zone x:any guest tag new zone
--cluster:any guest tag new zone task bin cluster
SCOPES
