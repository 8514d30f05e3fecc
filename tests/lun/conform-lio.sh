#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The iSCSI backend does what every backend must.  The Linux target, over one path and over two.
# Prints TAP.
set -euo pipefail
. "$(dirname "$0")/targets.sh"
export CMOCKA_MESSAGE_OUTPUT=STDOUT
number=0 failed=0

# try NAME WHAT SOURCE PROGRAM ARGUMENT...: the program, given what the variable SOURCE names, succeeds; or, if WHAT is not empty, prints a
# line that matches it.  Once more with a new array if the target's kernel has failed.
try() {
    local name=$1 what=$2 source_name=$3 program=$4 status
    shift 4
    number=$((number + 1))
    for _ in 1 2 3; do
        status=0
        timeout 120 "$builddir/tests/lun/$program" "${!source_name}" "$@" >"$dir/out" 2>&1 || status=$?
        [[ -z $what ]] || { grep -q "$what" "$dir/out" && status=0 || status=1; }
        ((status != 0)) && target_lio_died || break
        target_lio_said
        echo "# the target's kernel has failed: again, with a new one"
        target_lio_end
        target_lio 64M
    done
    if ((status == 0)); then
        echo "ok $number - $name"
    else
        sed 's/^/# /' "$dir/out"
        target_lio_said
        echo "not ok $number - $name"
        failed=1
    fi
}

targets_begin
target_lio 64M
features=(caw pr5 pr7 types abort keep reserve6 unmap reset copy)
echo 1..3
try "one path" "" source_one conform "${features[@]}"
try "two paths" "" source conform "${features[@]}"
try probe "^lockop=1 fence=1 caw=1 reserve6=1 pr_type=7 preempt_abort=1 needs_reset=1 wait_ms=0 " source_one probe
exit $failed
