#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Networks on which a migration cannot work are named, and the guest keeps running.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/migration/common.sh"

wire a b
for host in a b; do within $host ip link add br1 up mtu 9000 type bridge; done
cluster lab a b --zone z --profile safe
volume v a b
running_guest a g boot.order=disk nic.0.network=br1
pid=$(qemu_of a g)
ports=$((port + 1))-$((port + 32))

echo "# the destination's bridge has a smaller MTU"
within b ip link set br1 mtu 1500
expect 3 "nic.0 has MTU 9000, but bridge br1 has MTU 1500" a migrate g b --dry-run
expect 3 "nic.0 has MTU 9000, but bridge br1 has MTU 1500" a migrate g b
within a ip link set br1 mtu 1500
wait_until a migrate g b --dry-run

echo "# the migration network drops full frames"
within b nft "table ip small { chain input { type filter hook input priority 0;
    tcp dport $ports meta length > 1200 drop; }; }"
expect 1 "drops full ones" a migrate g b --dry-run
expect 1 "has stalled: host b has taken no memory" a migrate g b
is "$(qemu_of a g)" "$pid" "its QEMU"
check runs_on a g
wait_until has_no_relay

within b nft delete table ip small
wait_until a migrate g b
