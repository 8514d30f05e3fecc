#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The storage faults on each way to a LUN (docs/reference/faults.md).
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
for transport in iscsi multipath nvme; do
    "$(dirname "$0")/chaos.sh" --transport $transport --all || exit
done
