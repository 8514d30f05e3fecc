#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# From each source, a blank disk, a kernel panic and a dead service are not proven, and a Linux
# guest without an agent or a serial port is.  Its address depends on its MAC, or is from DHCP.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/linux.sh"
source "$srcdir/tests/rig/sites.sh"
source "$srcdir/tests/drills/common.sh"

make_linux
sed -i '/^stty/,$d' "$dir/root/init"
cat >>"$dir/root/init" <<'INIT'
ip link set eth0 up
case $role in
panic) exit ;;
dhcp)
    printf '#!/bin/sh\n[ -z "$ip" ] || ip address add $ip/$mask dev eth0\n' >/tmp/lease
    chmod +x /tmp/lease
    udhcpc -q -s /tmp/lease
    ;;
*)
    [ "$(cat /sys/class/net/eth0/address)" != "$mac" ] || ip address add 10.9.8.7/24 dev eth0
    ping 10.9.8.1 >/dev/null 2>&1 &
    ;;
esac
[ "$role" = dead ] || httpd -p 8000
while :; do sleep 1000; done
INIT
(cd "$dir/root" && find . | cpio --quiet -o -H newc -R 0:0) >"$dir/initrd"

mkdir "$dir/target"
ip link add lan type bridge
two_sites
pair_sites
expect 0 "" b site set east "paths=$dir"
via=a add_host c --standby
mount_volume c fast
wait_until sees_alive a 1

# linux_guest NAME ROLE KEY=VALUE...
linux_guest() {
    stopped_guest a "$1" memory=128M serial=no nic.0.network=lan "boot.kernel=$dir/vmlinuz" \
        "boot.initrd=$dir/initrd" drill.ports=8000 "${@:3}"
    expect 0 "" a set "$1" "boot.append=quiet role=$2 mac=$(get .nics[0].mac a show "$1")"
}
linux_guest fixed fixed drill.group=shop start.order=1
linux_guest leased dhcp drill.group=shop start.order=2
linux_guest panic panic drill.timeout=10s
linux_guest dead dead
stopped_guest a blank nic.0.network=lan drill.timeout=5s

expect 0 "" a backup run --all --to "$dir/target"
expect 0 "" a site protect west --all --rpo 1h
for guest in fixed leased panic dead blank; do expect 0 "" a site sync west $guest; done

# drill_all HOST SOURCE [OPTION...]
drill_all() {
    assert "($outcomes) == [\"fixed proven\", \"leased proven\"] and
        .drills[0].address == \"10.9.8.7\" and all(.drills[]; .sign == \"ports\")" \
        on "$1" drill run "${@:2}" fixed leased --timeout 20min

    reports '["blank unproven","panic unproven"]' "$outcomes" on "$1" drill run "${@:2}" blank panic

    # It counts as failed once it has had the time to boot.
    local seconds
    for seconds in 10 30 90 270 810; do
        expect 1 "port 8000" on "$1" drill run "${@:2}" dead --timeout ${seconds}s
        ! grep -q "still refuses connections" "$dir/last.out" || break
    done
    grep -q "^dead *failed" "$dir/last.out" || fail "the dead service was not found"
    is_clean "$1" || fail "something is left"
}

echo "# backups"
drill_all a backup --from "$dir/target"

echo "# replicas"
drill_all b replica --site east
wait_until has_alarm b drill.replica_failed
wait_until holds "$(row fixed '.proofs.replica.outcome == "proven"')" a drill report

echo "# running guests"
for guest in fixed leased panic dead blank; do
    expect 0 "" a start $guest --on a
    expect 0 "" a pause $guest
done
wait_until holds '[.guests[].failover_host] == ["c", "c", "c", "c", "c"]' a drill report
drill_all a failover
all_are() { holds "$(row "$1" "[.proofs[].outcome] == [range(3) | \"$2\"]")" a drill report; }
wait_until all_are fixed proven
wait_until all_are dead failed
echo ok
