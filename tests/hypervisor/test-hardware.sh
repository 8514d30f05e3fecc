#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest with 60 disks, 12 NICs and the zone's CPU sees them all, and migrates; one of its disks is
# on another volume.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/linux.sh"
ulimit -Sn 1024 # as under systemd
ip link add lan type bridge
# memory.share starts KSM, which must not stay on in the machine that runs the tests.
readonly KSM=/sys/kernel/mm/ksm
[[ -d $KSM ]] || skip "needs a kernel with KSM"
mount -t tmpfs tmpfs $KSM
echo 0 >$KSM/run
cluster bottle a=alpha b=beta --zone here
volume here a b
volume cold
make_linux
direct=("boot.kernel=$dir/vmlinuz" "boot.initrd=$dir/initrd"
    "boot.append=console=ttyS0 quiet no_timer_check")
buses=(virtio-blk virtio-blk scsi pvscsi)
keys=(--disk 1M disk.0.volume=cold disk.0.serial=cold balloon=yes memory.share=yes)
for n in {0..59}; do keys+=("disk.$n.bus=${buses[n % 4]}"); done
for n in {1..59}; do keys+=("disk.$n.file=disk$n.img"); done
for n in {0..11}; do keys+=("nic.$n.network=lan"); done

echo "# a disk on a volume that is not mounted"
expect 1 "volume cold is not mounted" \
    a create big --volume here memory=256M "${direct[@]}" "${keys[@]}"
[[ ! -e $dir/a/here/vms/big ]] || fail "half a guest is left"
mount_volume a cold
wait_until a create big --volume here memory=256M "${direct[@]}" "${keys[@]}"
cold=$(echo "$dir"/a/cold/disks/*/disk0.img)
truncate -s 1M "$dir"/a/here/vms/big/disk{1..59}.img
[[ -f $cold ]] || fail "no disk on the other volume"
expect 0 "" a clone big twin
expect 0 "" a delete twin --all --purge --yes

echo "# what the guest sees"
expect 0 "x86-64-v3" a zone show here
expect 0 "big: running" a start big
booted a big
[[ $(<$KSM/run) == 1 ]] || fail "KSM was not started"
guest_says avx2 a big "grep -o avx2 /proc/cpuinfo"
guest_says 12 a big "ls /sys/class/net | grep -c eth"
guest_says 0x0005 a big "cat /sys/bus/virtio/drivers/virtio_balloon/*/device"
all_disks() { [[ $(inside "$1" big "ls /sys/block | grep -c '^[sv]d'") == 60 ]]; }
wait_until all_disks a
guest_says cold a big "cat /sys/block/vda/serial"
[[ $(jq -r .machine "$dir/a/here/vms/big/run.json") == \
    "$(a zone show here --json | jq -r .machine)" ]] || fail "not the zone's machine type"

echo "# migration"
a migrate big beta >"$dir/last.out" 2>&1 && fail "it went to a host without its volume"
grep -q "volume cold is not mounted" "$dir/last.out" || fail "no reason is given"
mount_volume b cold
wait_until a migrate big beta
guest_says ok b big "for d in /dev/[sv]d*; do echo moved >\$d || exit; done; sync; echo ok"
for disk in "$dir"/b/cold/disks/*/disk0.img "$dir"/b/here/vms/big/disk*.img; do
    [[ $(head -c 5 "$disk") == moved ]] || fail "$disk was not written"
done

echo "# the other volume is lost"
qemu=$(qemu_of b big)
# shellcheck disable=SC2046 # one or two numbers
kill -9 $(b volume show cold --json | jq '.supervisor // empty, .pid')
wait_until test ! -e "/proc/$qemu"
expect 0 "" b stop big
wait_until a start big
expect 0 "" a stop big
expect 0 "" a delete big --yes
[[ -z $(ls "$dir/a/cold/disks") ]] || fail "the disk on the other volume is left"

echo "# what the host lacks"
expect 0 "" a create odd --volume here memory=4T memory.hugepages=1G
expect 1 "it needs 4096 pages of 1024 MiB" a start odd
expect 0 "" a set odd memory.hugepages=no
expect 0 "" a set odd memory=64M passthrough=ffff:ff:1f.7
expect 1 "no PCI device ffff:ff:1f.7" a start odd

echo "# addresses beyond 1 TiB, and every profile"
expect 0 "" a set odd passthrough=none memory.max=2T cpu.max=4
expect 0 "odd: running" a start odd
expect 0 "" a stop odd
for os in windows-{xp,2003,2008,2012,11,2025} rhel{5,10}; do
    expect 0 "" a create "$os" --volume here "os=$os" memory=64M nic.0.network=lan cloud-init=yes \
        disk.1.bus=lsi-sas disk.1.file=sas.img --disk 1M
    truncate -s 1M "$dir/a/here/vms/$os"/{cloud-init.iso,sas.img}
    expect 0 "$os: running" a start "$os"
    expect 0 "" a stop "$os"
done
echo ok
