#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Wraps an automake test driver: runs the test in a sandbox, records its duration and CPU time in
# its .trs file, and prints one line per test instead of one per test case.  A test also fails if a
# reply during it was not as the verb table declares it (api/conform.h), or if it has not ended
# after SECONDS.  If BOTELLA_ALLOWED_SKIPS names a list, so does a skip that is not in it.
#
#     driver.sh SECONDS DRIVER --test-name NAME --trs-file FILE ...
set -euo pipefail
here=${0%/*}

limit=${BOTELLA_TEST_SECONDS:-$1}
shift
if [[ ! $limit =~ ^[1-9][0-9]*$ ]]; then
    echo "check: the time limit '$limit' is not a number of seconds" >&2
    exit 2
fi
previous='' name='' trs='' log=''
for argument; do
    case $previous in
    --test-name) name=$argument ;;
    --trs-file) trs=$argument ;;
    --log-file) log=$argument ;;
    --) break ;;
    esac
    previous=$argument
done

export BOTELLA_ACCEL=${BOTELLA_ACCEL:-tcg} # the same on every machine, and no alarm
export BOTELLA_WATCHDOG=off                # it would reset this machine
export CMOCKA_MESSAGE_OUTPUT=TAP
export ASAN_OPTIONS=handle_sigill=1:${ASAN_OPTIONS:-} # for -fsanitize-trap
weight=${BOTELLA_TEST_WEIGHT:-1}
allowed_skips=${BOTELLA_ALLOWED_SKIPS:-}
# A test may run the runner.
unset BOTELLA_{TEST_WEIGHT,PASSED,TIMES,JOBS,WITHOUT,ALLOWED_SKIPS}

# Tests run commands as other users too.
BOTELLA_RESULT_LOG=$(mktemp /tmp/result-mismatches.XXXXXX)
export BOTELLA_RESULT_LOG
hang=$(mktemp /tmp/test-hang.XXXXXX)
cpu=$(mktemp /tmp/test-cpu.XXXXXX)
trap 'rm -f "$BOTELLA_RESULT_LOG" "$hang" "$cpu"' EXIT
chmod 622 "$BOTELLA_RESULT_LOG"

# fail_test: overrules the driver's result, and adds standard input to the log.
fail_test() {
    cat >>"$log"
    sed -i -E 's/^(:global-test-result:).*/\1 FAIL/
        s/^(:recheck:|:copy-in-global-log:).*/\1 yes/' "$trs"
    echo ":test-result: FAIL" >>"$trs"
}

# Prints the skips in the log that no row of the list allows.
unlisted_skips() {
    local skip
    { grep -a '^SKIP: ' "$log" || echo "SKIP: it gives no reason"; } |
        while IFS= read -r skip; do
            SKIP=$skip awk -F ' *[|] *' -v test="$name" '
                $1 == test && $2 != "" && $3 != "" && index(ENVIRON["SKIP"], $2) { allowed = 1 }
                END { exit !allowed }' "$allowed_skips" || echo "$skip"
        done
}

# fail_on PREFIX: fails the test if standard input has lines.
fail_on() {
    local lines
    lines=$(awk -v prefix="FAILED: $1" '{ print prefix $0 }')
    [[ -z $lines ]] || fail_test <<<"$lines"
}

id=$$-$EPOCHREALTIME
command=("${@:1:$#-1}" "$here/sandbox.sh" --cpu-file "$cpu" --weight "$weight"
    env "BOTELLA_TEST_ID=$id" "MALLOC_PERTURB_=${MALLOC_PERTURB_:-77}")
# cmocka 1.1.5 prints "not ok" for a skipped case, which automake counts as a failure.
if [[ $1 == */tap-driver.sh ]]; then
    # shellcheck disable=SC2016 # the inner shell expands it
    command+=("$BASH" -o pipefail -c '"$0" | sed -uE "s/^not (ok [0-9]+ # SKIP)/\\1/"')
fi

exec {running}> >("$here/watchdog.sh" "$limit" "$id" >"$hang" 2>&1)
watchdog=$!
begin=${EPOCHREALTIME//[!0-9]/}
"$BASH" "${command[@]}" "${!#}" >/dev/null {running}>&-
tenths=$(((${EPOCHREALTIME//[!0-9]/} - begin) / 100000))
seconds=$((tenths / 10)).$((tenths % 10))
exec {running}>&-
wait $watchdog

if [[ -s $BOTELLA_RESULT_LOG ]]; then
    sed '/^raised /d' "$BOTELLA_RESULT_LOG" | sort -u | fail_on "not as declared in api/: "
fi
if [[ $allowed_skips ]] && grep -q '^:test-result: SKIP' "$trs"; then
    unlisted_skips | fail_on "not in ${allowed_skips##*/}: "
fi
[[ ! -s $hang ]] || fail_test <"$hang"

result=$(sed -n 's/^:global-test-result: //p' "$trs")
if [[ $result == PASS && -s $BOTELLA_RESULT_LOG ]]; then
    sed -n 's/^raised /:alarm: /p' "$BOTELLA_RESULT_LOG" | sort -u >>"$trs"
fi
cpu_seconds=$(LC_ALL=C awk '{ printf "%.1f", $1 / 1e6 }' "$cpu")
printf ':duration: %s\n:cpu: %s\n' "$seconds" "$cpu_seconds" >>"$trs"
printf '%-5s %7s s %7s s CPU  %s\n' "$result" "$seconds" "${cpu_seconds:--}" "$name"
