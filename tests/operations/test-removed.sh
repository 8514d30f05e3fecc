#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A removed host learns why it is refused, also if the refusal arrives while it is writing.
source "$(dirname "$0")/../rig/rig.sh"
cluster east a b
stop_daemon b
expect 0 "was removed" a host remove b --yes

for attempt in {1..12}; do
    : >b.log
    start_daemon b
    wait_until grep "no connection to host a" b.log
    stop_daemon b
    is "$(sed -n 's/.*no connection to host a: //p' b.log | sort -u)" \
        "it does not accept our certificate (was this host removed?)" "attempt $attempt"
done
