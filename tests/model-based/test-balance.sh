#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A short sequence of the model-based test with load balancing, which test-fixed-seed.sh leaves out.
export LAB_TEST_NAME=model-balance
# shellcheck source=/dev/null
. "${srcdir:?}/tests/lab/common.sh"
test_requires
for program in python3 tgtd qemu-io; do
    command -v $program >/dev/null || test_skip "needs $program"
done
others=$(cd "$srcdir/tests/model-based" && python3 -B -c 'from operations import OPERATIONS
print(*(name for name in OPERATIONS if name not in ("create", "start", "stop", "rule")
        and not name.startswith("balance-")), sep=",")')
exec python3 -B "$srcdir/tests/model-based/main.py" --build "$LAB_BUILD" --seed 1 --steps 20 \
    --without "$others"
