# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # rig.sh sets the shared variables
# Assertions end the test if they do not hold.  Conditions only return a status, for `wait_until`
# and `check`.  tests/cli/common.sh has `expect`, `fail` and `wait_until`.  FILTER is one of jq.

# is ACTUAL EXPECTED [WHAT]
is() { [[ $1 == "$2" ]] || fail "${3:+$3: }got \"$1\", expected \"$2\""; }
# check CONDITION...
check() { "$@" >/dev/null || fail "not true: $*"; }
same_file() { cmp "$1" "$2" || fail "$1 differs from $2"; }

# field FILTER: prints these values of the last `expect`, in one line.
field() { jq -r "$1" "$dir/last.out" | xargs; }
# result FILTER: it is true of the JSON of the last `expect`.
result() { jq -en "input | $1" "$dir/last.out" >/dev/null || fail "not true of the result: $1"; }
# result_is FILTER JSON
result_is() { is "$(jq -c "$1" "$dir/last.out")" "$2" "$1"; }

# The next four add --json to the command.
# get FILTER COMMAND...: prints the values.
get() { "${@:2}" --json | jq -cr "$1"; }
# holds FILTER COMMAND...: the condition that it prints a result of which the filter is true.
holds() {
    { "${@:2}" --json || :; } |
        jq -en "input | select(type != \"object\" or keys != [\"error\"]) | $1" >/dev/null
}
# assert FILTER COMMAND...: the command succeeds, and the filter is true.
assert() {
    expect 0 "" "${@:2}" --json
    result "$1"
}
# reports JSON FILTER COMMAND...: whatever its exit status.
reports() { is "$("${@:3}" --json | jq -c "$2")" "$1" "${*:3}: $2"; }

# Conditions on a host's alarms, by HOST KIND or HOST TEXT.  All are false if it does not answer.
has_alarm() { KIND=$2 holds 'any(.alarm_details[]; .kind == env.KIND)' on "$1" status; }
no_alarm() { KIND=$2 holds 'all(.alarm_details[]; .kind != env.KIND)' on "$1" status; }
alarm_says() { TEXT=$2 holds 'any(.alarms[]; contains(env.TEXT))' on "$1" status; }
no_alarm_says() { TEXT=$2 holds 'any(.alarms[]; contains(env.TEXT)) | not' on "$1" status; }
