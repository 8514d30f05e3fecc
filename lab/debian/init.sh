#!/bin/busybox sh
# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=sh
# Process 1 in the Debian guest's initramfs.  It has no udev, which takes long under emulation.
/bin/busybox mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev

# /drivers has the lines of modules.alias for the modules in this initramfs.
load_drivers() {
    cat /sys/bus/"$1"/devices/*/modalias >/present 2>/dev/null
    while read -r device; do
        while read -r _ pattern module; do
            # shellcheck disable=SC2254 # it is a pattern
            case $device in $pattern) echo "$module" ;; esac
        done </drivers
    done </present | sort -u | xargs -r modprobe -a
}

load_drivers pci
load_drivers virtio
modprobe -a sd_mod sr_mod crc32c_generic ext4
until root=$(findfs LABEL=root 2>/dev/null); do
    sleep 0.2
done
mount -t ext4 -o noatime "$root" /root
mount --move /dev /root/dev
umount /sys
exec switch_root /root /lib/systemd/systemd
