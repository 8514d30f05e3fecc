# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Runs several checks in turn, also after a failure, and adds up their results.  Sourced by .ci/run
# and by `./setup check --full`, both with pipefail set.

parts_passed=0 parts_failed=0 parts_skipped=0 parts_table='' parts_causes=''
parts_log=$(mktemp "${TMPDIR:-/tmp}/botella-parts.XXXXXX")
trap 'rm -f "$parts_log"' EXIT

# part COMMAND...: a command that prints no totals (a linter, a broken build) counts as one test.
part() {
    local begin=$SECONDS status=0 result=ok totals passed failed skipped causes
    echo "=== $*"
    "$@" </dev/null 2>&1 | tee "$parts_log" || status=$?
    totals=$(sed -nE '$s/^([0-9]+) passed, ([0-9]+) failed, ([0-9]+) skipped$/\1 \2 \3/p' \
        "$parts_log")
    read -r passed failed skipped <<<"${totals:-$((status == 0)) 0 0}"
    if ((status || failed)); then
        result=FAILED
        ((failed)) || failed=1
        causes=$(sed -n '/^--- FAILED: /,$p' "$parts_log")
        parts_causes+="=== $*"$'\n'"${causes:-$(tail -n 40 "$parts_log")}"$'\n'
    fi
    parts_passed=$((parts_passed + passed))
    parts_failed=$((parts_failed + failed))
    parts_skipped=$((parts_skipped + skipped))
    parts_table+=$(printf '%-6s %5d s  %s' $result $((SECONDS - begin)) "$*")$'\n'
}

# Repeats the failures, lists the parts and ends with the totals.  Fails if a part did.
parts_summary() {
    printf '%s=== Summary, %d s in all\n%s' "$parts_causes" $SECONDS "$parts_table"
    echo "$parts_passed passed, $parts_failed failed, $parts_skipped skipped"
    ((parts_failed == 0))
}
