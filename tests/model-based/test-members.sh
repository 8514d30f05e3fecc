#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One sequence of `./setup model --members`, the general check of S10.
export LAB_TEST_NAME=model-members
# shellcheck source=/dev/null
. "${srcdir:?}/tests/lab/common.sh"
test_requires
exec python3 -B "$srcdir/tests/model-based/main.py" --build "$LAB_BUILD" --members --seed 1 \
    --steps 60
