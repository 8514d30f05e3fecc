#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One sequence of the model-based test with full volumes.
export LAB_TEST_NAME=model-full
# shellcheck source=/dev/null
. "${srcdir:?}/tests/lab/common.sh"
test_requires
for program in python3 tgtd qemu-io; do
    command -v $program >/dev/null || test_skip "needs $program"
done
operations=full,create,set,start,stop,migrate,write,snapshot,rollback,clone,move,disk,backup,delete
exec python3 -B "$srcdir/tests/model-based/main.py" --build "$LAB_BUILD" --seed 1 --steps 20 \
    --only $operations --weights full=20
