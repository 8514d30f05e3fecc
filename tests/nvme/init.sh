#!/bin/busybox sh
# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=dash disable=SC2154 # these variables come from the kernel's command line
# Process 1 of an emulated machine.  Its root is a temporary overlay on that of the real one, and
# its ports are reachable only from the lab's network namespaces.
set -e
export PATH="$lab/bin:/usr/sbin:/usr/bin:/sbin:/bin" LANG=C.UTF-8
case ${1:-} in
command)
    read -r line
    exec bash -c "$line"
    ;;
clock)
    exec bash -c 'while read -r up _ </proc/uptime && echo "$up"; do read -rt 0.5; done'
    ;;
root) ;;
*)
    while read -r module; do busybox insmod "/modules/$module"; done </modules/order
    busybox mkdir /lower /upper /new
    busybox mount -t 9p -o ro,cache=loose,msize=512000 root /lower
    busybox mount -t tmpfs tmpfs /upper
    busybox mkdir /upper/files /upper/work
    busybox mount -t overlay -o lowerdir=/lower,upperdir=/upper/files,workdir=/upper/work root /new
    busybox cp /init /new/init
    exec busybox switch_root /new /init root
    ;;
esac

export BOTELLA_WATCHDOG=off # an emulated machine stalls whenever the real one is busy
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mount -t cgroup2 cgroup /sys/fs/cgroup
for dir in /run /dev/shm /vmfs /lib/modules /etc/nvme /etc/botella /etc/corosync \
    /var/lib/botella /var/lib/corosync /var/log/corosync /etc/udev/rules.d; do
    mkdir -p $dir
    mount -t tmpfs tmpfs $dir
done
ln -s /proc/self/fd /dev/fd
ln -s "$kernel"/lib/modules/* /lib/modules/
mkdir -p "$lab" /run/lock
mount -t 9p -o msize=512000 lab "$lab"
for dir in "$lab/$name/var-lib-botella" /var/lib/botella; do
    mkdir -p "$dir/log"
    touch "$dir/events.jsonl"
done
for file in log events.jsonl; do
    mount --bind "$lab/$name/var-lib-botella/$file" /var/lib/botella/$file
done
for helper in mount.botella mount.fuse.botella umount.fuse.botella umount.fuse; do
    ln -sf "$lab/bin/mount.botella" /sbin/$helper
done
hostname "$name"
ip link add br0 type bridge
ip link set eth0 master br0
ip address add "$lan/24" dev br0
ip address add "$san/24" dev eth1
for link in lo eth0 eth1 br0; do ip link set $link up; done
busybox syslogd -O "$lab/$name/log/syslog.log"
socat TCP-LISTEN:8002,fork,nodelay 'EXEC:/init clock,nofork' &
socat TCP-LISTEN:8001,fork 'EXEC:/init command,nofork' &
while :; do wait || sleep 60; done
