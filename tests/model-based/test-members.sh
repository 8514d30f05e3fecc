#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# `./setup model --faults` with members and settings, the general check of S10.
export LAB_TEST_NAME=model-members
# shellcheck source=/dev/null
. "${srcdir:?}/tests/lab/common.sh"
test_requires
exec python3 -B "$srcdir/tests/model-based/main.py" --build "$LAB_BUILD" --faults --seed 1 \
    --only member,fault-host,fault-split --steps 8
