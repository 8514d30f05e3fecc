#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Lists the kinds of alarms that no test has raised in its last run in a build directory.
# tests/driver.sh records the raised ones.  A test that failed does not count.
#
#     unraised-alarms.sh BUILD
set -euo pipefail
export LC_ALL=C
top=$(dirname "$0")/..

declared=$(perl "$top/api/notices.pl" json | jq -r '.alarms | keys[]' | sort)
raised=$(find "$1" -name '*.trs' -exec sed -n 's/^:alarm: //p' {} + | sort -u)
mapfile -t unraised < <(comm -23 <(echo "$declared") <(echo "$raised"))

echo "No test has raised ${#unraised[@]} of the $(wc -l <<<"$declared") kinds of alarms."
for kind in "${unraised[@]}"; do
    echo "    $kind"
done
