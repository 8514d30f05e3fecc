#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Builds and runs the named tests in the current build directory, then prints a summary.
# `./setup check` calls it.
#
#     run.sh [--build-only] TEST...
#
# The last line is "N passed, N failed, N skipped" and counts test cases.
# Exit status: 0 passed, 1 failed, 2 usage.
set -euo pipefail

declare -A known alone in_lane
tests=() parallel=() serial=() programs=() results=()
passed=0 failed=0 skipped=0

list() { make -rs --no-print-directory "list-$1"; }
log_of() { echo "${1%.sh}.log"; }
trs_of() { echo "${1%.sh}.trs"; }

# select_test NAME: a path as in the makefiles, or the test's .c file.
select_test() {
    local test=${1#./}
    test=${test%.c}
    if [[ -z $test || -z ${known[$test]:-} ]]; then
        echo "check: unknown test '$1'; ./setup check --full --list prints the names" >&2
        exit 2
    fi
    [[ " ${tests[*]} " != *" $test "* ]] || return 0
    tests+=("$test")
    [[ $test == *.sh ]] || programs+=("$test")
    if [[ ${in_lane[$test]:-} ]]; then
        in_lane[$test]=selected
    elif [[ ${alone[$test]:-} ]]; then
        serial+=("$(log_of "$test")")
    else
        parallel+=("$(log_of "$test")")
    fi
}

# run_tests JOBS LOG...: a test that make could not run leaves no result, and count_test fails it.
run_tests() {
    (($# == 1)) || make -s -k --no-print-directory "-j$1" "${@:2}" || true
}

# run_lane LIST: the selected tests of that list, in its order.
run_lane() {
    local test logs=()
    for test in $(list "$1"); do
        [[ ${in_lane[$test]} != selected ]] || logs+=("$(log_of "$test")")
    done
    run_tests 1 "${logs[@]}"
}

# run_stage STAGE: both of its lanes at once.  In a pipeline, unlike with &, Ctrl-C reaches both.
run_stage() {
    { run_lane "$1_LANE1" >&3 3>&- | run_lane "$1_LANE2" </dev/null 3>&-; } 3>&1
}

# Adds the test's cases to the totals, and "RESULT SECONDS TEST" to the results.
count_test() {
    local trs good=0 bad=1 skips=0 seconds=0 result=PASS
    trs=$(trs_of "$1")
    [[ ! -f $trs ]] || read -r good bad skips seconds < <(awk '
        $1 == ":test-result:" { n[$2]++ }
        $1 == ":duration:" { seconds = $2 }
        END { print n["PASS"] + n["XFAIL"], n["FAIL"] + n["XPASS"] + n["ERROR"], n["SKIP"] + 0,
                    seconds + 0 }' "$trs")
    ((good + bad + skips)) || bad=1
    ((skips == 0)) || result=SKIP
    ((bad == 0)) || result=FAIL
    passed=$((passed + good)) failed=$((failed + bad)) skipped=$((skipped + skips))
    results+=("$result $seconds $1")
}

tests_with() { printf '%s\n' "${results[@]}" | awk -v result="$1" '$1 == result { print $3 }'; }

print_failure() {
    local log
    log=$(log_of "$1")
    echo "--- FAILED: $1 (log: $PWD/$log)"
    [[ -f $log ]] || return 0
    {
        grep -a -m 10 -A 3 -E '^(not ok|FAILED)' "$log" || true
        grep -a -m 2 -A 40 -E '(ERROR|WARNING): [A-Za-z]*Sanitizer|runtime error: ' "$log" || true
        echo "[end of the log]"
        sed '/^FAILED: timed out after /,$d' "$log" | tail -n 40
        sed -n '/^FAILED: timed out after /,$p' "$log" | sed -n 1,200p
    } | sed 's/^/    /'
}

print_summary() {
    local test
    echo "Slowest tests:"
    printf '%s\n' "${results[@]}" | LC_ALL=C sort -k2,2nr |
        LC_ALL=C awk 'NR <= 10 { printf "%13.1f s  %s\n", $2, $3 }'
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
make -s --no-print-directory Makefile
for test in $(list TESTS); do known[$test]=1; done
for test in $(list SERIAL_TESTS); do alone[$test]=1; done
for test in $(list LANE_TESTS); do in_lane[$test]=known; done
for test; do select_test "$test"; done

cores=$(nproc)
mapfile -t helpers < <(list TEST_HELPERS)
echo "check: building in $PWD"
make -s "-j$cores" all >/dev/null || exit 1
make -s "-j$cores" all "${helpers[@]}" "${programs[@]}" >/dev/null || exit 1
[[ -z $build_only ]] || exit 0

SECONDS=0
for test in "${tests[@]}"; do rm -f "$(log_of "$test")" "$(trs_of "$test")"; done
run_tests $((cores > 3 ? 4 : cores + 1)) "${parallel[@]}" # many of them mostly wait
run_tests 1 "${serial[@]}"
run_stage STAGE1
run_stage STAGE2
for test in "${tests[@]}"; do count_test "$test"; done
print_summary
((failed == 0))
