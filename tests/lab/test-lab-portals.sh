#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A volume with reservations moves to another portal under a writing guest, also while suspended.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
LAB_TEST_NAME=${LAB_TEST_NAME:-portals}
# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

# block PORT: instead of the other one.
block() {
    for host in h1 h2; do
        lab_net_on $host nft "add table ip cut; flush table ip cut; table ip cut {
            chain in { type filter hook input priority 0; tcp sport $1 drop; }; }"
    done
}
is_suspended() { [[ $(on "$1" 30 botella status) == *"fast has been suspended"* ]]; }
move_to() {
    on h2 200 botella volume mount "${source/:3260/:$1}" || test_fail "volume mount"
    test_say "port $1 is in use"
    goes_on h1 60
    [[ $(boot_id h1) == "$boot" ]] || test_fail "the guest has booted again"
    for host in h1 h2; do
        [[ -z $(event $host 'select(.event == "volume.lost" or .event == "volume.gone")') ]] ||
            test_fail "$host has lost the volume"
    done
}

lab up --hosts 2 --array lio --size 2G --profile safe
source=$(array_source)
on h1 200 mkfs.botella --quiet --label fast --zone intranet "$source"
for host in h1 h2; do
    mount_volume $host
    until_true 20 "botellad on $host to see the volume" volume_seen $host
done
make_guest h1
boot=$(boot_id h1)

test_say "while both portals work"
move_to 3261
block 3260
goes_on h1 60

test_say "after the portal has gone"
block 3261
for host in h1 h2; do until_true 60 "the suspension on $host" is_suspended $host; done
move_to 3260

test_say "the host can still be fenced"
kill_host h1
comes_back_on h2 "$boot" "$(last_record h1)"
judge h2
