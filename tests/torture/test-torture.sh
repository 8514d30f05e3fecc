#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One round of the torture test (docs/internals/torture.md), in a lab of its own.
export LAB_TEST_NAME=torture-quick
# shellcheck source=/dev/null
. "${srcdir:?}/tests/lab/common.sh"
test_requires
for program in python3 tgtd; do
    command -v $program >/dev/null || test_skip "needs $program"
done
exec python3 -B "$srcdir/tests/torture/main.py" --build "$LAB_BUILD" --seed 1 --once
