#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Guests migrate in both directions between this build and each release, as during an upgrade.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/released.sh"

# moves FROM TO GUEST
moves() {
    wait_until on "$1" migrate "$3" "$2" --dry-run
    expect 0 "" on "$1" migrate "$3" "$2" --json
    result '.downtime_ms > 0'
    wait_until runs_on "$2" "$3"
    wait_until test ! -e "$dir/$1/run/botella/guests/$3/state.json"
}

is_planned() { on h1 failover plan --json | jq -e 'any(.. | objects; .to == "h2")'; }

# make_early GUEST KEY=VALUE...: without the keys that a cluster of only this build would give it.
make_early() {
    expect 0 "" on h1 create "$@" memory=32M display=none --disk 4M
    sed -i -E '/^(hardware|machine\.version|genid|cdrom\.0\.[a-z]+) =/d' \
        "$dir/h1/here/vms/$1/guest.conf"
    expect 0 "" on h1 start "$1"
}

build_of[h2]=$release_build
cluster bottle h1 --zone here
volume here h1
make_early early cpu.model=qemu64 disk.0.backend=file
make_early newer-cpu disk.0.backend=file
add_host h2
mount_volume h2 here
wait_until is_ready h1 2
wait_until is_ready h2 2
settle_locks

if ((release_protocol == 1)); then
    echo "guests from before the release has joined need more than it has; they are never paused"
    expect 3 "cannot provide the guest's PCI bridges" on h1 migrate early h2 --dry-run
    expect 1 "upgrade that host" on h1 migrate early h2
    expect 1 "upgrade that host" on h1 migrate newer-cpu h2
    ! grep "CPUs stopped" "$dir/h1.log" || fail "a guest was paused in vain"
fi
expect 0 "" on h1 stop newer-cpu
expect 0 "" on h1 stop early

echo "a guest that the release has started"
running_guest h2 old
moves h2 h1 old
moves h1 h2 old

echo "a guest that this build has created beside the release"
running_guest h1 mixed
moves h1 h2 mixed
expect 0 "" on h2 stop mixed

echo "a guest that this build has started"
expect 0 "" on h1 start early
moves h1 h2 early
moves h2 h1 early
if ((release_protocol < 3)); then
    expect 3 "needs protocol version 3" on h1 migrate early h2 --timeout 1min
else
    echo "a guest of hardware level 2, also suspended"
    running_guest h1 modern
    moves h1 h2 modern
    expect 0 "" on h2 suspend modern
    expect 0 "" on h1 start modern --on h1
    expect 0 "" on h1 suspend modern
    expect 0 "" on h2 start modern --on h2
    expect 0 "" on h2 stop modern
fi

if ((release_protocol >= 4)); then
    echo "a guest of hardware level 3 with a NIC in VMware's slot, also suspended"
    add_bridges br0
    running_guest h2 ports hardware=3 nic.0.network=br0 nic.0.slot=192
    moves h2 h1 ports
    expect 0 "" on h1 stop ports
    expect 0 "" on h1 start ports --on h1
    moves h1 h2 ports
    expect 0 "" on h2 suspend ports
    expect 0 "loading its memory" on h1 start ports --on h1
    expect 0 "" on h1 suspend ports
    expect 0 "loading its memory" on h2 start ports --on h2
    expect 0 "" on h2 stop ports
fi

if ((release_protocol == 2)); then
    echo "a snapshot across volumes, of which the release would see only a part"
    volume far h1 --size 1G
    wait_until on h1 volume show far
    expect 0 "" on h1 create wide memory=32M --disk 4M --volume here
    expect 0 "" on h1 disk add wide 4M --on far
    expect 3 "needs release 0.3.0 on every host" on h1 snapshot create wide s1
    expect 3 "needs release 0.3.0 on every host" on h1 clone wide twin
    ! compgen -G "$dir/h1/*/*/*/.snapshots/s1" || fail "a part of the snapshot is left"
    expect 0 "" on h1 snapshot create wide s1 --partial
    expect 3 "needs release 0.3.0 on every host" on h1 disk move wide 0 far
fi

if ((release_protocol == 1)); then
    echo "the release listens on a random port, which the documented firewall blocks"
    nft -f - <<RULES
table ip blocked {
    chain input {
        type filter hook input priority 0
        ip daddr ${address_of[h2]} tcp flags syn tcp dport != 7421-7453 reject
    }
}
RULES
    expect 1 "older botellad uses a random port" on h1 migrate early h2
    nft delete table ip blocked
    wait_until test ! -e "$dir/h2/run/botella/guests/early/state.json"
fi

echo "an evacuation to the release"
wait_until is_planned # once h1 has asked h2 for its capacity
expect 0 "early: migrated from h1 to h2" on h1 evacuate h1
check runs_on h2 early
