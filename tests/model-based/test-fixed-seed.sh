#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One sequence of the model-based test (docs/internals/model-test.md), in a lab of its own.
export LAB_TEST_NAME=model-quick
# shellcheck source=/dev/null
. "${srcdir:?}/tests/lab/common.sh"
test_requires
for program in python3 tgtd qemu-io; do
    command -v $program >/dev/null || test_skip "needs $program"
done
# Without the operations whose outcome depends on timing, so that each run takes the same course.
# Those on volumes are slow, and have tests of their own.
without=race,crash,provision,site,file,cluster-config,host-facts,register,retire-needed,spare-volume
without+=,balance-repair,balance-start,iso,cdrom,full,scrub-every,drill
exec python3 -B "$srcdir/tests/model-based/main.py" --build "$LAB_BUILD" --seed 1 --steps 80 \
    --without "$without"
