#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Builds and runs the named tests in the current build directory, then prints a summary.
# `./setup check` calls it.
#
#     run.sh [--build-only] TEST...
#
# If BOTELLA_PASSED names a file, it lists the tests that have passed, and those do not run again.
# BOTELLA_WITHOUT names a list of tests/tiers.mk to leave out.
#
# The last line is "N passed, N failed, N skipped" and counts test cases.
# Exit status: 0 passed, 1 failed, 2 usage.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/queue.sh
. "$here/queue.sh"

declare -A listed
tests=() targets=() helpers=() results=()
passed=0 failed=0 skipped=0 earlier=0 needs_all=

log_of() { echo "${1%.sh}.log"; }
trs_of() { echo "${1%.sh}.trs"; }

# Calls make only once, as it takes a second to start.
read_lists() {
    local lists list word
    lists=$(make -rs --no-print-directory named-{abs_srcdir,TESTS,LONG_TIER,TEST_HELPERS} \
        named-{BUSY,ALONE,QUICK_THREAD}_TESTS ${BOTELLA_WITHOUT:+"named-$BOTELLA_WITHOUT"})
    while read -r list word; do
        [[ $word ]] || continue
        listed[$list $word]=1
        case $list in
        abs_srcdir) export srcdir=$word builddir=$PWD ;;
        TEST_HELPERS) helpers+=("$word") ;;
        BUSY_TESTS) class_of[$word]=busy ;;
        ALONE_TESTS) class_of[$word]=alone ;;
        esac
    done <<<"$lists"
}
is_in() { [[ ${listed[$1 $2]:-} ]]; }

select_test() {
    if ! is_in TESTS "$1"; then
        echo "check: unknown test '$1'; ./setup check --full --list prints the names" >&2
        exit 2
    fi
    if is_in selected "$1" || is_in "${BOTELLA_WITHOUT:-}" "$1"; then
        return 0
    fi
    listed[selected $1]=1
    if has_passed_earlier "$1"; then
        earlier=$((earlier + 1))
        return 0
    fi
    tests+=("$1")
    is_in QUICK_THREAD_TESTS "$1" || needs_all=1
    if [[ $1 == *.sh ]]; then targets+=("${1%.sh}.needs"); else targets+=("$1"); fi
}

# Busy tests come first, as few of them run at once.  Then the longest, by their last run.
in_order() {
    local test seconds rank
    for test in "${tests[@]}"; do
        seconds=$(sed -n 's/^:duration: //p' "${test%.sh}.trs" 2>/dev/null) || :
        [[ $test != *.sh ]] && ! is_in LONG_TIER "$test" || seconds=${seconds:-60}
        case ${class_of[$test]:-} in busy) rank=2 ;; alone) rank=0 ;; *) rank=1 ;; esac
        echo "$rank ${seconds:-0} $test"
    done | LC_ALL=C sort -s -k1,1nr -k2,2nr | cut -d' ' -f3
}

# A test that cannot be run leaves no result, and count_test fails it.
run_test() {
    local driver=tap-driver.sh program=./$1 limit=900 weight=1 log trs lock
    log=$(log_of "$1") trs=$(trs_of "$1")
    [[ $1 != *.sh ]] || driver=test-driver program=$srcdir/$1
    ! is_in LONG_TIER "$1" || limit=7200
    [[ ${class_of[$1]:-} != busy ]] || weight=4
    mkdir -p "$(dirname "$log")"
    exec {lock}>>"$log"
    flock "$lock" # another run in this build directory may have the same test
    rm -f "$trs"
    BOTELLA_TEST_WEIGHT=$weight "$here/driver.sh" $limit "$here/../build-aux/$driver" \
        --test-name "$1" --log-file "$log" --trs-file "$trs" -- "$program" {lock}>&-
    install -D -m 644 "$trs" "$outcomes/$trs"
    grep -qE '^:test-result: (FAIL|XPASS|ERROR)' "$trs" || ! grep -q '^:test-result: ' "$trs" ||
        record_pass "$1"
    record_times "$1" "$(sed -n 's/^:duration: //p' "$trs")" "$(sed -n 's/^:cpu: //p' "$trs")"
}

# Without a sandbox, scripts share ports and names, and no test is sure of its share of the CPUs.
adapt_to_no_sandbox() {
    local test
    [[ -z $("$here/sandbox.sh" printenv BOTELLA_SANDBOX) ]] || return 0
    echo "check: no sandbox without root, namespaces and cgroup version 2: fewer tests run at once"
    queue_jobs=${BOTELLA_JOBS:-$queue_cores}
    for test in "${tests[@]}"; do [[ $test != *.sh ]] || class_of[$test]=alone; done
}

# Adds the test's cases to the totals, and "RESULT SECONDS TEST CPU-SECONDS" to the results.
count_test() {
    local trs good=0 bad=1 skips=0 seconds=0 cpu=0 result=PASS
    trs=$outcomes/${1%.sh}.trs
    [[ ! -f $trs ]] || read -r good bad skips seconds cpu < <(awk '
        $1 == ":test-result:" { n[$2]++ }
        $1 == ":duration:" { seconds = $2 }
        $1 == ":cpu:" { cpu = $2 }
        END { print n["PASS"] + n["XFAIL"], n["FAIL"] + n["XPASS"] + n["ERROR"], n["SKIP"] + 0,
                    seconds + 0, cpu + 0 }' "$trs")
    ((good + bad + skips)) || bad=1
    ((skips == 0)) || result=SKIP
    ((bad == 0)) || result=FAIL
    passed=$((passed + good)) failed=$((failed + bad)) skipped=$((skipped + skips))
    results+=("$result $seconds $1 $cpu")
}

tests_with() { printf '%s\n' "${results[@]}" | awk -v result="$1" '$1 == result { print $3 }'; }

print_failure() {
    local log
    log=$(log_of "$1")
    echo "--- FAILED: $1 (log: $PWD/$log)"
    [[ -f $log ]] || return 0
    {
        echo "[end of the log]"
        sed '/^FAILED: timed out after /,$d' "$log" | tail -n 40
        sed -n '/^FAILED: timed out after /,$p' "$log" | sed -n 1,200p
        echo "[causes]" # they come last, as a CI service may show only the end
        grep -a -m 2 -A 40 -E '(ERROR|WARNING): [A-Za-z]*Sanitizer|runtime error: ' "$log" || true
        grep -a -m 10 -A 3 -E '^(not ok|FAILED|AssertionError)' "$log" || true
    } | sed 's/^/    /'
}

print_summary() {
    local test
    echo "Slowest tests:"
    printf '%s\n' "${results[@]}" | LC_ALL=C sort -k2,2nr |
        LC_ALL=C awk 'NF && NR <= 10 { printf "%13.1f s %7.1f s CPU  %s\n", $2, $4, $3 }
            { cpu += $4 } END { if (cpu) printf "All tests used %d s of CPU time.\n", cpu }'
    for test in $(tests_with SKIP); do
        echo "Skipped, wholly or in part: $test $(sed -n '/^SKIP: /!d; /^SKIP: tests\//d
            s/^SKIP: \(.*\)/(\1)/; p; q' "$(log_of "$test")")"
    done
    for test in $(tests_with FAIL); do
        print_failure "$test"
    done
    tests_with FAIL | sed 's/^/failed: /'
    echo "${#tests[@]} tests ran in $SECONDS s; their test cases:"
    echo "$passed passed, $failed failed, $skipped skipped"
}

build_only=
[[ ${1:-} != --build-only ]] || { build_only=1 && shift; }
(($#)) || { echo "usage: run.sh [--build-only] TEST..." >&2; exit 2; }
if [[ ! $queue_jobs =~ ^[1-9][0-9]*$ ]]; then
    echo "check: BOTELLA_JOBS is '$queue_jobs', which is not a number of tests" >&2
    exit 2
fi
flock . make -s --no-print-directory Makefile
read_lists
for test; do select_test "$test"; done

((earlier == 0)) || echo "check: $earlier tests have passed earlier in this run"
echo "check: building in $PWD"
if [[ $needs_all ]]; then
    flock . make -s "-j$queue_cores" all >/dev/null || exit 1
    targets+=(all "${helpers[@]}")
fi
((${#targets[@]} == 0)) || flock . make -s "-j$queue_cores" "${targets[@]}" >/dev/null || exit 1
[[ -z $build_only ]] || exit 0

SECONDS=0
outcomes=$(mktemp -d)
trap 'rm -rf "$outcomes"' EXIT
adapt_to_no_sandbox
mapfile -t ordered < <(in_order)
run_queue "${ordered[@]}"
for test in "${tests[@]}"; do count_test "$test"; done
print_summary
((failed == 0))
