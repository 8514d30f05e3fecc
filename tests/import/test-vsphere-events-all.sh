#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The general check, vsphere/events.py, with each event at each request.  A run mostly waits, so
# several lone hosts share them.  STRIDE=5 with FIRST=0 to 4 tries one event at each request.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/vsphere.sh"
need python3 openssl qemu-img
hosts=(a b c d) stride=${STRIDE:-1} first=${FIRST:-0} workers=()
vc_make_login
add_bridges br0

for host in "${hosts[@]}"; do
    cluster "lab-$host" "$host"
    volume "data-$host" "$host"
    RIG_HOST=$host RIG_VOLUME=data-$host run_python events.py \
        $((stride * ${#hosts[@]})) $((first + stride * ${#workers[@]})) &
    workers+=($!)
done

failed=0
for worker in "${workers[@]}"; do wait "$worker" || failed=1; done
is $failed 0 "failed runs"
