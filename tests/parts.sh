# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Runs several checks in turn, also after a failure, and adds up their results.  Sourced by .ci/run
# and by `./setup check --full`, both with pipefail set.

parts_passed=0 parts_failed=0 parts_skipped=0 parts_table='' parts_causes=''
parts_log=$(mktemp "${TMPDIR:-/tmp}/botella-parts.XXXXXX")
parts_idle=''
trap 'rm -f "$parts_log" "$parts_log.idle"; [[ -z $parts_idle ]] || kill -- "-$parts_idle"' EXIT

# part COMMAND...: a command that prints no totals (a linter, a broken build) counts as one test.
# As in tests/run.sh, a part that the file BOTELLA_PASSED lists does not run again.
part() {
    local begin=$SECONDS status=0 result=ok totals passed failed skipped causes
    if grep -sqxF "part $*" "${BOTELLA_PASSED:-/dev/null}"; then
        parts_table+="passed earlier  $*"$'\n'
        return
    fi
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
    else
        echo "part $*" >>"${BOTELLA_PASSED:-/dev/null}"
    fi
    parts_passed=$((parts_passed + passed))
    parts_failed=$((parts_failed + failed))
    parts_skipped=$((parts_skipped + skipped))
    parts_table+=$(printf '%-6s %5d s  %s' $result $((SECONDS - begin)) "$*")$'\n'
}

# idle_begin SCRIPT: runs it beside the next parts, on the CPU time that they leave.  It gets a
# session of its own, because the kernel may share CPU time by session (sched(7), autogroup).
idle_begin() {
    setsid chrt --idle 0 bash -c "{ echo 19 >/proc/self/autogroup; } 2>/dev/null; $1" \
        </dev/null >"$parts_log.idle" 2>&1 &
    parts_idle=$!
}

# idle_end NAME: waits for that script, and counts it as a part.
idle_end() {
    parts_idle_status=0
    wait "$parts_idle" || parts_idle_status=$?
    parts_idle=''
    part background "$1"
}
background() {
    cat "$parts_log.idle"
    return "$parts_idle_status"
}

# Repeats the failures, lists the parts and ends with the totals.  Fails if a part did.
parts_summary() {
    printf '%s=== Summary, %d s in all\n%s' "$parts_causes" $SECONDS "$parts_table"
    echo "$parts_passed passed, $parts_failed failed, $parts_skipped skipped"
    ((parts_failed == 0))
}
