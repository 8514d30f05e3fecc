#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck disable=SC2154 # the kernel's command line sets the variables
# Process 1 of a host: a writable /etc, /run and /var, the network, and a shell on port 2222.
export PATH=/usr/local/bin:/usr/sbin:/usr/bin BOTELLA_ACCEL=tcg BOTELLA_WATCHDOG=off
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mountpoint -q /dev || mount -t devtmpfs dev /dev
ln -s /proc/self/fd /dev/fd
for folder in /run /tmp /mnt /var /dev/shm; do mount --mkdir -t tmpfs tmpfs $folder; done
cp -a /etc /run/etc && mount --bind /run/etc /etc
mkdir -p /run/lock /var/{log,lib}/{corosync,dlm_controld} /etc/dlm
ln -s /run /var/run
ln -s /proc/mounts /etc/mtab
hostname "$name"
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
modprobe -a configfs fuse
mount -t configfs configfs /sys/kernel/config
mount -t cgroup2 cgroup2 /sys/fs/cgroup
ip link set lo up
ip address add "$address/24" dev vec0
ip link set vec0 up
socat TCP-LISTEN:2222,fork,nodelay EXEC:bash,nofork,stderr &
wait
