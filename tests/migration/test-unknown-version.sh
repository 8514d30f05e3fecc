#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host that is down counts with its last known protocol version, and as old if there is none.
set -euo pipefail
# shellcheck source=tests/migration/hosts.sh
source "$(dirname "$0")/hosts.sh"

restart_h1() {
    kill_hard h1
    start_daemon h1
    wait_until is_ready h1 1
}

make_hosts unknown-version 1
expect 0 "" on h1 create web memory=32M --disk 1M
on h2 join "$(on h1 join --token --zone here 2>/dev/null)" --name h2 --address "$(address h2)" \
    --listen "$(address h2)" >/dev/null
restart_h1
expect 3 "the version of host h2 is unknown" on h1 set web firmware=uefi
expect 3 "the version of host h2 is unknown" on h1 disk add web 1M
expect 0 "" on h1 set web memory=64M

start_daemon h2
wait_until jq -e 'length == 2 and all(. > 1)' "$dir/h1/var/lib/botella/protocols.json"
kill_hard h2
restart_h1
expect 0 "" on h1 set web firmware=uefi
