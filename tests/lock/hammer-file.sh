#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two hosts with four processes each take one lock on a plain file; some are killed.  What each of them saw is one history: it must be linearizable.
# BOTELLA_HAMMER_TAKES=100000: the long run.
[[ -z ${BOTELLA_BRIEF:-} ]] || exit 77
set -euo pipefail
dir=$(mktemp -d "${TMPDIR:-/tmp}/botella-hammer.XXXXXX")
trap 'rm -rf "$dir"' EXIT
truncate -s 16M "$dir/lun"
"$builddir/tests/lock/hammer" -t "${BOTELLA_HAMMER_TAKES:-5000}" -k "${BOTELLA_HAMMER_KILLS:-3}" "$dir/lun"
truncate -s 16M "$dir/other"
"$builddir/tests/lock/hammer" -t "${BOTELLA_HAMMER_TAKES:-1000}" -k "${BOTELLA_HAMMER_KILLS:-3}" -o intent "$dir/other"
