#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Wraps an automake test driver: records the duration of the test in its .trs file, and prints one
# line per test instead of one per test case.
#
#     driver.sh DRIVER --test-name NAME --trs-file FILE ...
set -euo pipefail

previous='' name='' trs=''
for argument; do
    case $previous in
    --test-name) name=$argument ;;
    --trs-file) trs=$argument ;;
    --) break ;;
    esac
    previous=$argument
done

begin=${EPOCHREALTIME//[!0-9]/}
"$BASH" "$@" >/dev/null
tenths=$(((${EPOCHREALTIME//[!0-9]/} - begin) / 100000))
seconds=$((tenths / 10)).$((tenths % 10))
echo ":duration: $seconds" >>"$trs"
printf '%-5s %7s s  %s\n' "$(sed -n 's/^:global-test-result: //p' "$trs")" "$seconds" "$name"
