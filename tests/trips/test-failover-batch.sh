#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The starts of a failover name their read batch to the volume, also those ordered on another host.
source "$(dirname "$0")/../rig/rig.sh"
need strace

is_planned() {
    on h1 failover plan --json | jq -e '[.. | objects | .to | strings] | sort | join(" ") ==
        "h2 h2 h3 h3"'
}
is_traced() { ! grep -q '^TracerPid:.0' "/proc/${running[$1]}"/task/*/status; }
all_run() { runs_on h2 g1 && runs_on h2 g2 && runs_on h3 g3 && runs_on h3 g4; }
# instants PREFIX FILE...: for each instant that follows the prefix, how often it does.
instants() { { grep -ho "$1[1-9][0-9]*" "${@:2}" || :; } | sort | uniq -c | awk '{ print $1 }'; }

cluster bottle h1 h2 h3 --zone here
volume here h1 h2 h3 --slots 16
for n in 1 2 3 4; do running_guest h1 "g$n" "failover.hosts=h1,h$((2 + n / 3))"; done
wait_until is_planned
for host in h2 h3; do
    strace -qq -f -b execve -s 4096 -e trace=getxattr,sendto,sendmsg,write -e signal=none \
        -o "$dir/$host.calls" -p "${running[$host]}" &
    running[$host-strace]=$!
    wait_until is_traced $host
done
power_off h1
wait_until all_run

[[ $(instants 'batch_ns\\":' "$dir"/h?.calls) == 4 ]] ||
    fail "the run records were not read in one batch: $(grep -h guest.show "$dir"/h?.calls)"
# A start whose run record comes before its folder looks at that again.
for host in h2 h3; do
    [[ $(instants batch-join: "$dir/$host.calls") == [2-4] ]] ||
        fail "$host did not read its guests' folders in one batch: $(grep batch "$dir/$host.calls")"
done
