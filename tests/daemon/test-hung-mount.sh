#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A filesystem that hangs holds up neither the start of a program nor guests that do not use it.
source "$(dirname "$0")/../rig/rig.sh"
need qemu-storage-daemon

at_end() { kill_hard server; }
has_exited() { [[ $(ps -Lo state= -p "$1") == Z ]]; }
has_restarted() { (($(grep -c "guest $1: QEMU [0-9]* started" "$dir/a.log") == 2)); }
checks_again() { (($(grep -c "guest $1: checking its CD" "$dir/a.log") == 2)); }

truncate -s 1M "$dir"/{near,far}.iso
qemu-storage-daemon --blockdev null-co,node-name=cd,size=1048576,read-zeroes=on \
    --export "fuse,id=cd,node-name=cd,mountpoint=$dir/far.iso,allow-other=on" &
running[server]=$!
wait_until grep -q "$dir/far.iso" /proc/self/mounts
chmod 444 "$dir"/{near,far}.iso
init_host lab a
# Descriptor 64 stands for a file that one of its threads has open.
start_daemon a with_debug 64<"$dir/far.iso"
volume fast a --size 1G
expect 0 "" a create near memory=32M "cdrom.0.file=$dir/near.iso"
for guest in far stopped; do
    expect 0 "" a create $guest memory=32M "cdrom.0.file=$dir/far.iso"
    expect 0 "" a start $guest
done

echo "# a program starts while botellad has a file open there"
kill -STOP "${running[server]}"
expect 0 "" timeout 60 "$builddir/cli/botella" start near --root "$dir/a"
kill -CONT "${running[server]}"

echo "# a restart that waits for its CD image holds up no other, and can be stopped"
kill -STOP "${running[a]}"
for guest in far stopped; do
    qemu=$(qemu_of a $guest)
    kill -KILL "$qemu"
    wait_until has_exited "$qemu" # which needs the server
done
kill -STOP "${running[server]}"
sleep 1.1 # the kernel caches its attributes for a second
kill -CONT "${running[a]}"
wait_until checks_again stopped
expect 0 "" a stop stopped
kill -KILL "$(qemu_of a near)"
wait_until has_restarted near

echo "# in the end, it starts with an empty drive"
wait_until has_restarted far
is "$(grep "left empty" "$dir/a.log" | grep -o "guest [a-z]*")" "guest far" "empty drives"
echo ok
