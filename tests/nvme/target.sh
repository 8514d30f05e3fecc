#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# target.sh NQN ADDRESS ADDRESS HOST-NQN...: configures nvmet in the emulated array.
#
#   namespace 1   its disk, with blocks of 512 bytes and an NGUID
#   namespace 2   a sparse file in /pool, with blocks of 4096 bytes and only a UUID
#   namespace 3   has no reservations
set -euo pipefail
modprobe -a nvmet-tcp virtio_blk
mount -t configfs config /sys/kernel/config
mount --mkdir -t tmpfs pool /pool
truncate -s 1G /pool/{2,3}
ip address add "$3/24" dev eth1
top=/sys/kernel/config/nvmet
subsystem=$top/subsystems/$1
mkdir "$subsystem"
echo lab >"$subsystem/attr_serial"
for host in "${@:4}"; do
    mkdir "$top/hosts/$host"
    ln -s "$top/hosts/$host" "$subsystem/allowed_hosts/"
done
for n in 1 2 3; do
    mkdir "$subsystem/namespaces/$n"
    cd "$subsystem/namespaces/$n"
    echo "b07e11a0-0000-4000-8000-00000000000$n" >device_uuid
    if ((n == 1)); then
        echo /dev/vda >device_path
        echo 0123456789abcdef0123456789abcdef >device_nguid
    else
        echo /pool/$n >device_path
        echo 1 >buffered_io
    fi
    echo $((n < 3)) >resv_enable
    echo 1 >enable
done
for n in 1 2; do
    mkdir "$top/ports/$n"
    cd "$top/ports/$n"
    echo tcp >addr_trtype
    echo ipv4 >addr_adrfam
    echo "${@:n+1:1}" >addr_traddr
    echo 4420 >addr_trsvcid
    ln -s "$subsystem" subsystems/
done
