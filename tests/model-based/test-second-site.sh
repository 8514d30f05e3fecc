#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One sequence of the model-based test with a second site and single files.
export LAB_TEST_NAME=model-site
# shellcheck source=/dev/null
. "${srcdir:?}/tests/lab/common.sh"
test_requires
for program in python3 tgtd qemu-io; do
    command -v $program >/dev/null || test_skip "needs $program"
done
operations=site,file,cluster-config,create,start,stop,suspend,migrate,write,write-running,snapshot
operations+=,rollback,rename,move,disk-add,disk-exclude,disk-remove,backup
exec python3 -B "$srcdir/tests/model-based/main.py" --build "$LAB_BUILD" --seed 2 --steps 70 \
    --only $operations
