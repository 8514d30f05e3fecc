#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A directory as a backup target: full, read-only, removed.
# shellcheck disable=SC2154 # variables of target-faults.sh
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/target-faults.sh"
check_protocol directory

rm -r "$root"
asks 'ENOTCONN*unreachable*' put 1 new
asks 'ENOTCONN*unreachable*' list 0 d
