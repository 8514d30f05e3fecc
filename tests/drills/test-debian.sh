#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The Debian guest, without an agent or a serial port, is proven by its database from each source.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
source "$srcdir/tests/drills/common.sh"
image=$("$srcdir/lab/debian/build.sh" --cached) || skip "needs the Debian guest: sudo ./setup image"
mkdir "$dir/target"
ip link add lan type bridge
two_sites --size 4G
pair_sites
via=a add_host c --standby
mount_volume c fast
wait_until sees_alive a 1

# It has no router to ask for, and so does not show its address.
stopped_guest a db memory=384M serial=no nic.0.network=lan drill.address=10.77.2.100 \
    drill.timeout=20min --disk 1536M
dd if="$image" of="$dir/a/fast/vms/db/disk0.img" bs=1M conv=sparse,notrunc,fsync status=none
is_proven='.drills[0] | .outcome == "proven" and .sign == "ports"'

case_backup() {
    expect 0 "" a backup run db --to "$dir/target"
    assert "$is_proven" a drill run backup db --from "$dir/target"
    is_clean a || fail "something is left"
}

case_replica() {
    expect 0 "" a site protect west db --rpo 1h
    expect 0 "" a site sync west db
    assert "$is_proven" b drill run replica db --site east
    is_clean b || fail "something is left"
}

case_failover() {
    expect 0 "" a start db --on a
    expect 0 "" a pause db
    wait_until holds '.guests[0].failover_host == "c"' a drill report
    assert "$is_proven" a drill run failover db
    is_clean a || fail "something is left"
}

run_cases backup replica failover
echo ok
