#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The FTP target against vsftpd.
# shellcheck disable=SC2154 # variables of target-faults.sh
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/target-faults.sh"
need vsftpd
check_protocol ftp

asks ok open 100 "$credentials" "$base/$data" # an absolute path
asks 'BOT_EAUTH*does not offer TLS*' open 100 "$credentials" "ftps${url#ftp}"
