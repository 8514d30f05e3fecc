#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host that loses the cluster network, and with it the witness, may not run its protected guests.
# They resume on a host that may, although they have lost no uplink.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
export BOTELLA_SITE_LEASE_MS=20000

wire a b c
cluster east a b --zone z --profile fast
volume v a b
cluster west c --zone z --profile fast
volume far c

# In a mount namespace of its own, b alone can lose the witness.
stop_daemon b
start_daemon b unshare --mount --propagation slave
wait_until shares v a b

mkdir third
c site invite east --volume far 2>/dev/null | a site pair west >/dev/null
for host in a c; do
    wait_until is_connected $host
    expect 0 "" on $host target add third "$dir/third"
done
expect 0 "" a site set west witness=third
expect 0 "" c site set east witness=third
for host in a b c; do wait_until holds '.sites[0].witness.state == "ok"' on $host site ls; done

for guest in protected plain; do
    stopped_guest b $guest boot.order=disk
    printf '%b%508s\x55\xaa' '\xfa\xf4' '' | # cli; hlt
        dd of=b/v/vms/$guest/disk0.img conv=notrunc,fsync status=none
    wait_until b start $guest --on b
done
expect 0 "" a site protect west protected --rpo 1h
wait_until a site sync west protected
wait_until holds '.sites[0].rules | length == 1' b site ls

ip link set b-lan down
nsenter --target "${running[b]}" --mount mount -t tmpfs -o ro none "$dir/third"
wait_until runs_on a protected
check grep "guest protected: its saved memory is loaded" a.log
check runs_on b plain
