#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The SFTP target against OpenSSH.
# shellcheck disable=SC2154 # variables of target-faults.sh
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/target-faults.sh"
need sshd ssh-keygen
check_protocol sftp

write_credentials 'user = store' "key-file = $dir/user.key" "known-hosts = $dir/known_hosts"
asks ok open 100 "$credentials" "$url"
asks ok get 0 d/kept
echo "[127.0.0.1]:2222 $(<"$dir/user.key.pub")" >"$dir/known_hosts"
asks 'BOT_EAUTH*host key*' open 100 "$credentials" "$url"
: >"$dir/known_hosts"
asks 'BOT_EAUTH*host key*' open 100 "$credentials" "$url"
