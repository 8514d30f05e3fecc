#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One sequence of `./setup model --faults`, the general check of L1 and S9.
export LAB_TEST_NAME=model-faults
# shellcheck source=/dev/null
. "${srcdir:?}/tests/lab/common.sh"
test_requires
exec python3 -B "$srcdir/tests/model-based/main.py" --build "$LAB_BUILD" --faults --seed 1 \
    --steps 8
