#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The FTPS target against vsftpd.
# shellcheck disable=SC2154 # variables of target-faults.sh
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/target-faults.sh"
need vsftpd
check_protocol ftps

asks ok open 100 "$credentials" "$url"
for size in {1..40}; do # an upload must not end with a reset, which a slower server notices
    asks ok put $((size * 100000)) d/kept
done

sed -i /ca-file/d "$credentials"
asks 'BOT_EAUTH*certificate*' open 100 "$credentials" "$url"
