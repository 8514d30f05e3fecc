#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Wraps an automake test driver: records the duration of the test in its .trs file, and prints one
# line per test instead of one per test case.  A test also fails if a reply during it was not as
# the verb table declares it (api/conform.h).
#
#     driver.sh DRIVER --test-name NAME --trs-file FILE ...
set -euo pipefail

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

# Tests run commands as other users too.
BOTELLA_RESULT_LOG=$(mktemp /tmp/result-mismatches.XXXXXX)
export BOTELLA_RESULT_LOG
trap 'rm -f "$BOTELLA_RESULT_LOG"' EXIT
chmod 622 "$BOTELLA_RESULT_LOG"

# cmocka 1.1.5 prints "not ok" for a skipped case, which automake counts as a failure.
command=("$@")
if [[ $1 == */tap-driver.sh ]]; then
    # shellcheck disable=SC2016 # the inner shell expands it
    filter='"$0" | sed -uE "s/^not (ok [0-9]+ # SKIP)/\\1/"'
    command=("${@:1:$#-1}" "$BASH" -o pipefail -c "$filter" "${!#}")
fi

begin=${EPOCHREALTIME//[!0-9]/}
"$BASH" "${command[@]}" >/dev/null
tenths=$(((${EPOCHREALTIME//[!0-9]/} - begin) / 100000))
seconds=$((tenths / 10)).$((tenths % 10))
if [[ -s $BOTELLA_RESULT_LOG ]]; then
    sort -u "$BOTELLA_RESULT_LOG" | sed 's|^|FAILED: not as declared in api/: |' >>"$log"
    sed -i -E 's/^(:global-test-result:).*/\1 FAIL/
        s/^(:recheck:|:copy-in-global-log:).*/\1 yes/' "$trs"
    echo ":test-result: FAIL" >>"$trs"
fi
echo ":duration: $seconds" >>"$trs"
printf '%-5s %7s s  %s\n' "$(sed -n 's/^:global-test-result: //p' "$trs")" "$seconds" "$name"
