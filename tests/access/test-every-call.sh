#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Sends every call of the verb table to a botellad with every role, and with none.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=tests/access/common.sh
source "$(dirname "$0")/common.sh"
begin every-call
cd "$dir"
start_first_host
"$builddir/tests/access/dump-calls" >calls.json

# check WHO TOKEN FILTER: FILTER gives "allowed", "EACCES" or "BOT_EAUTH" for a verb.
check() {
    jq -c --arg auth "$2" 'to_entries[] |
        {id: .key, call: .value.call, args: (.value.args + {$auth})}' calls.json | send >last.out
    is "$(wc -l <last.out)" "$(jq length calls.json)" "answers for $1"
    is "$(jq -r --slurpfile verbs calls.json '
        (.error.message // "") as $message | $verbs[0][.id] as $verb |
        (if $message | startswith("permission denied: ") then "EACCES"
         elif $message | startswith("not logged in") then "BOT_EAUTH" else "allowed" end) as $got |
        select($got != ($verb | if .no_login then "allowed" else '"$3"' end)) |
        "\($verb.call): \($got) \($message)"' last.out)" "" "$1"
}

check "no token" "" '"BOT_EAUTH"'
check "no role" "$(new_token none)" 'if .no_role then "allowed" else "EACCES" end'

# A role on a tag that no guest has opens nothing but lists, which are then empty.
token=$(new_token tagged)
a grant add token:tagged administrator --tag unused >/dev/null
# shellcheck disable=SC2016 # a variable of jq
check "a tag" "$token" 'if .no_role or (.rank < 4 and $got == "allowed" and (.mutates | not))
    then "allowed" else "EACCES" end'
is "$(jq -r --slurpfile verbs calls.json '$verbs[0][.id] as $verb |
    select(.result and ($verb.no_role or $verb.filters | not) and $verb.call != "status") |
    select([.result | .. | arrays | .[]] != []) | $verb.call' last.out)" "" "unfiltered results"

rank=0
for role in viewer operator owner administrator; do
    rank=$((rank + 1))
    check "$role" "$(new_token "$role" --role "$role")" \
        "if .no_role or .rank <= $rank then \"allowed\" else \"EACCES\" end"
done
