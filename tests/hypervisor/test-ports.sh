#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Hardware level 3: Linux sees a NIC's slot number, and hot-plug, migration and snapshots with
# memory work.  QEMU_ROOT names a Debian tree whose QEMU the hosts use, such as Debian 13's.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/linux.sh"
mount --make-rshared /
# shellcheck disable=SC2016
with_other_qemu() {
    exec unshare --mount --propagation slave sh -c \
        'mount -t overlay -o "lowerdir=$0/usr:/usr" usr /usr && exec "$@"' "$QEMU_ROOT" "$@"
}
[[ -z ${QEMU_ROOT:-} ]] || launcher_of=([a]=with_other_qemu [b]=with_other_qemu)
add_bridges br0
cluster lab a b
volume here a b
make_linux

# sees HOST TEXT: the slots of its NICs, and the sectors of its disks.
# shellcheck disable=SC2016
sees() {
    local look='cd /sys/bus/pci/slots; for s in *; do'
    look+=' grep -q ^0x02 ../devices/$(cat $s/address).0/class && echo $s; done;'
    [[ $(inside "$1" "$guest" "$look cat /sys/block/[sv]d*/size | sort -n") == "$2" ]]
}

expect 2 "needs hardware = 3" a create bad nic.0.network=br0 nic.0.slot=192
for guest in bios uefi; do
    echo "# $guest"
    check a create $guest firmware=$guest hardware=3 memory=256M display=none --disk 1M \
        disk.0.bus=pvscsi nic.0.{network=br0,slot=192,model=vmxnet3} nic.1.{network=br0,slot=33} \
        "boot.kernel=$dir/vmlinuz" "boot.initrd=$dir/initrd" \
        "boot.append=console=ttyS0 quiet no_timer_check cryptomgr.notests"
    check a start $guest
    booted a $guest
    check sees a "192 33 2048"
    check a nic add $guest br0
    check a disk add $guest 2M --bus virtio-blk
    check a disk add $guest 3M --bus scsi
    wait_until sees a "1002 192 33 2048 4096 6144"
    check a nic remove $guest 1
    settle_locks
    check a migrate $guest b
    check b disk remove $guest 1
    wait_until sees b "1002 192 2048 6144"
    boot=$(inside b $guest 'cat /proc/sys/kernel/random/boot_id')
    check b snapshot create $guest later --memory
    check b stop $guest
    check b rollback $guest later --yes
    guest_says "$boot" b $guest 'cat /proc/sys/kernel/random/boot_id'
    check sees b "1002 192 2048 6144"
    check b stop $guest
    check b upgrade-hardware $guest
    check grep -x 'hardware = 4' "$dir/b/here/vms/$guest/guest.conf"
done
