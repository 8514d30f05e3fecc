#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# For transfer.sh: two hosts on a link of 1 Gbit/s, which also carries their heartbeats, take turns
# in evacuating $GUESTS guests.  It prints a line of JSON for each evacuation.
source "$(dirname "$0")/../tests/rig/rig.sh"
source "$srcdir/tests/migration/common.sh"
bytes_per_s=125000000 mib=500

sent_bytes() { within "$1" tc -s -j qdisc show dev lan0 | jq '.[0].bytes'; }

# measure FROM ROUND
measure() {
    local before began ended
    before=$(sent_bytes "$1") began=$EPOCHREALTIME
    check on "$1" evacuate "$1" >&2
    ended=$EPOCHREALTIME
    jq -cn "($ended - $began) as \$s | {round: $2, seconds: \$s,
        link_use: (($(sent_bytes "$1") - $before) / \$s / $bytes_per_s),
        memory_share: ($GUESTS * ($mib - 2) * 1048576 / \$s / $bytes_per_s)}"
    check on "$1" host maintenance "$1" off >&2
}

{
    wire a b
    cluster link a b --zone link --profile fast
    volume link a b
    for ((n = 1; n <= GUESTS; n++)); do full_guest a "g$n" $mib; done
    for host in a b; do
        within $host tc qdisc add dev lan0 root tbf rate ${bytes_per_s}bps burst 1mb latency 20ms
    done
} >&2

hosts=(b a)
for ((round = 1; round <= ROUNDS; round++)); do
    wait_until no_alarm "${hosts[round % 2]}" host.maintenance >&2
    measure "${hosts[round % 2]}" $round
done
reports '[]' . a failover history >&2
