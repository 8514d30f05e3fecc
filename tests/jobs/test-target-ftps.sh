#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The FTPS target against vsftpd.
# shellcheck disable=SC2154 # variables of target-faults.sh
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/target-faults.sh"
need vsftpd
check_protocol ftps

sed -i /ca-file/d "$credentials"
asks 'BOT_EAUTH*certificate*' open 100 "$credentials" "$url"
