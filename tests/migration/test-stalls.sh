#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Networks on which a migration cannot work are named, and the guest keeps running.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/migration/common.sh"

wire a b
for host in a b; do within $host ip link add br1 up mtu 9000 type bridge; done
within a ip link add small up type bridge
cluster lab a b --zone z --profile safe
volume v a b
running_guest a g boot.order=disk nic.0.network=br1
pid=$(qemu_of a g)
ports=$((port + 1))-$((port + 32))

echo "# the destination's bridge has a smaller MTU"
within b ip link set br1 mtu 1500
expect 3 "nic.0 has MTU 9000, but bridge br1 has MTU 1500" a migrate g b --dry-run
expect 3 "nic.0 has MTU 9000, but bridge br1 has MTU 1500" a migrate g b
running_guest a saved boot.order=disk nic.0.network=br1
check a suspend saved
expect 3 "ran with the MTU 9000" a resume saved --on b
check a resume saved --on a
expect 0 "MTU of network small is 1500" a nic set saved 0 --network small
check a stop saved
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

echo "# a drain leaves the slots of a slow link to the guests that can finish"
check a stop g
within a tc qdisc add dev lan0 root tbf rate 16mbit burst 64k latency 50ms
full_guest a first 32
check a migrate first b
for name in big1 big2; do
    full_guest a $name 128
    check a set $name shutdown.timeout=1s failover.priority=200
done
running_guest a small boot.order=disk shutdown.timeout=1s
check a host drain --timeout 60s
check runs_on b small
within a tc qdisc delete dev lan0 root

echo "# the destination volume of a move hangs"
stopped_guest b moved --disk 32M
dd if=/dev/urandom of=b/v/vms/moved/disk0.img bs=1M count=32 conv=notrunc,fsync status=none
volume w b
b disk move moved 0 w --bandwidth 2M &>move.out &
move=$!
wait_until holds 'any(.tasks[]; .state == "running" and .progress.done_bytes > 0)' b tasks
kill -STOP "${running[mount-b-w]}"
! wait $move || fail "the move has succeeded"
kill -CONT "${running[mount-b-w]}"
check grep "the copy has stalled" move.out
wait_until b start moved
assert '.disks[0].volume | not' b show moved
