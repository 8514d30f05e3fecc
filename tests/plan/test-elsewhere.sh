#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest that cannot run where it would by preference runs on another host.
source "$(dirname "$0")/../rig/rig.sh"

wire a b c
for host in a b; do within $host ip link add br1 up type bridge; done
cluster lab a b c --zone z --profile fast
volume v a b

echo "# a group is split if its host takes no more guests"
running_guest a db
stopped_guest a app together=db
check b start app
check runs_on a app
check a stop app
expect 3 "must be together" a start app --on b
check a host maintenance a on
wait_until a start app
check runs_on b app
check a host maintenance a off
check a stop app db

echo "# its QEMU dies, and its host has lost the bridge"
running_guest a web nic.0.network=br1 shutdown.timeout=1s
pid=$(qemu_of a web)
within a ip link delete br1
kill -9 "$pid"
wait_until runs_on b web
within a ip link add br1 up type bridge

echo "# a pin that no host can follow does not keep it down"
running_guest a pinned shutdown.timeout=1s
check a set pinned cpu.pin=1000-1007
power_off a
wait_until runs_on b pinned
power_on a v
wait_until shares v a b
check b host release a
check b stop pinned web

echo "# a host forgets its failed start once the guest runs elsewhere"
running_guest a lost shutdown.timeout=1s
for host in a b; do check b host maintenance $host on; done
shut_down b
mapfile -t pids < <(get '.supervisor, .pid | select(. > 0)' a volume show v)
kill -9 "${pids[@]}"
umount -l a/v
wait_until grep "guest lost: stopped" a.log
mount_volume a v
wait_until grep "guest lost cannot be started automatically" "$dir/a.log"
power_on b v
check b host maintenance b off
wait_until runs_on b lost
check b host maintenance a off
disconnect b a
wait_until has_alarm a guest.unresponsive
check no_alarm a guest.down
reconnect b
wait_until has_channel a b
check b stop lost
check b start web --on b

echo "# a botellad that restarts learns from a peer that c is off as planned"
check a evacuate c
sleep 2
shut_down c
wait_until is_silent a c
stop_daemon b
start_daemon b
wait_until has_channel b a
wait_until no_alarm b host.silent
holds_for 8 no_alarm b host.silent

echo "# its host was removed, and leaves"
disconnect b a
check a host remove b --yes
wait_until has_alarm b host.removed
check b host drain --unmount
check b leave --yes
power_off b
wait_until runs_on a web
