#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The crash tests of snapshots and the model of clones, on a volume with partial copy-on-write.
set -e
export BOTELLA_TEST_PARTIAL_COW=1
"${builddir:?}/tests/vmfs/test-snapshot-crash"
"$builddir/tests/vmfs/test-clone"
