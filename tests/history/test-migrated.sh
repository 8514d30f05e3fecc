#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The chart of a real guest has no gap where it migrated.
source "$(dirname "$0")/../rig/rig.sh"
cluster bottle h1 h2 --zone here
volume here h1 h2
running_guest h1 web

# chart HOST FILTER
chart() { on "$1" history metrics web --json | jq -ce "$2"; }
steps='[.series.cpu_percent[] | numbers] | length'
wait_until chart h2 "$steps >= 1"
expect 0 "" on h1 migrate web h2
before=$(chart h1 "$steps")
wait_until chart h1 "$steps >= $before + 2"

for metric in cpu_percent resident_bytes disk_read_bytes_per_s net_rx_bytes_per_s; do
    chart h1 ".series.$metric | map(if . then \"x\" else \" \" end) | add | test(\"^ *x+ *$\")" ||
        fail "a gap in $metric: $(chart h1 ".series.${metric}[-10:]")"
done
chart h2 '.hosts == ["h1", "h2"] and (.series.memory_bytes | max) == 33554432' ||
    fail "not the figures of both hosts"
expect 0 "CPU %" on h1 history metrics web --range week
expect 0 ",33554432," on h1 history metrics web --csv
expect 0 "guest.migrate" on h2 history tasks --guest web
