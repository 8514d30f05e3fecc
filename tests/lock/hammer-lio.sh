#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# Two hosts with four processes each take one lock on the iSCSI target lio; some are killed.  BOTELLA_HAMMER_TAKES=100000: the
# long run.
# The emulated array needs its core.  With a fifth of one, heartbeats and logins time out, and no take succeeds until it has more.
set -euo pipefail
. "$(dirname "$0")/../lun/targets.sh"
targets_begin
# With type 5, hosts preempt the key of a leaving holder, whose REGISTER may still be in progress.  LIO hangs if the two overlap.
lio_options=array.run_to_block
target_lio 64M
trap 'wait_for 30 target_lio_died || true' ERR # the kernel reports a soft lockup after about 22 s
"$builddir/tests/lock/hammer" -t "${BOTELLA_HAMMER_TAKES:-600}" -k "${BOTELLA_HAMMER_KILLS:-4}" -r "$source"
# The same with the one reservation that has a single holder, who leaves or is killed like the others.
"$builddir/tests/lock/hammer" -t "${BOTELLA_HAMMER_TAKES:-300}" -k "${BOTELLA_HAMMER_KILLS:-4}" -r -y 5 "$source"
"$builddir/tests/lock/hammer" -t "${BOTELLA_HAMMER_TAKES:-300}" -k "${BOTELLA_HAMMER_KILLS:-4}" -r -o intent "$source"
