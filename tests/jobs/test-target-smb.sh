#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The SMB target against Samba.
# shellcheck disable=SC2154 # variables of target-faults.sh
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/target-faults.sh"
need smbd smbpasswd
check_protocol smb

asks 'ENOENT*share*must exist*' open 100 "$credentials" smb://127.0.0.1:4455/other
asks 'BOT_EAUTH*' open 100 - "$url"
echo 'encrypt = yes' >>"$credentials"
asks ok open 100 "$credentials" "$url"
asks ok get 0 d/kept
