#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The NFS target against nfs-ganesha.
# shellcheck disable=SC2154 # variables of target-faults.sh
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/target-faults.sh"
need ganesha.nfsd rpcbind rpcinfo
check_protocol nfs

[[ $(stat -c %u:%a "$root/d/kept") == 64123:600 ]] || fail "wrong owner or mode"
asks 'EACCES*does not export*' open 100 "$credentials" nfs://127.0.0.1/other/path
