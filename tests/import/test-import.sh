#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The main paths of `botella import` and `botella export`, with the real qemu-img and volume.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/common.sh"
source "$srcdir/tests/import/esxi.sh"
cluster bottle a=alpha --zone here
volume data a --size 1G --slots 2
expect 0 "" a create first memory=16M

echo "# a .vmx file with a flat disk and a snapshot chain, readable by root only"
raw_disk one.raw 64
raw_disk two.raw 8
vmdk one.raw "web one.vmdk" monolithicFlat
vmdk two.raw base.vmdk twoGbMaxExtentSparse
qemu-img create -q -f vmdk -b base.vmdk -F vmdk base-000001.vmdk
qemu-io -f vmdk -c 'write -q -P 7 1M 64k' base-000001.vmdk
qemu-io -f raw -c 'write -q -P 7 1M 64k' two.raw
{
    vmx "Web Server (old)" "web one.vmdk" base-000001.vmdk
    printf '%s\n' 'numvcpus = "2"' 'firmware = "efi"' 'sound.present = "TRUE"' \
        'uuid.bios = "56 4d 00 01 02 03 04 05-06 07 08 09 0a 0b 0c 0d"' \
        'ethernet0.present = "TRUE"' 'ethernet0.virtualDev = "vmxnet3"' \
        'ethernet0.networkName = "VM Network"' 'ethernet0.generatedAddress = "00:0C:29:00:00:01"'
} >web.vmx
chmod 600 ./*
before=$(sha256sum ./*)
web=Web-Server-old
expect 0 "memory = 64M" a import web.vmx --dry-run
[[ ! -e $vms/$web ]] || fail "a dry run has imported"
expect 0 "sound card is not imported" a import web.vmx --network "VM Network=lan" memory=32M
kept=("cpu.count = 2" "memory = 32M" "firmware = uefi" "disk.1.bus = pvscsi" "nic.0.network = lan"
    "nic.0.model = vmxnet3")
has_keys $web "${kept[@]}" "nic.0.mac = 00:0c:29:00:00:01" \
    "uuid = 564d0001-0203-0405-0607-08090a0b0c0d" "hardware = 4" \
    "smbios.serial = VMware-56 4d 00 01 02 03 04 05-06 07 08 09 0a 0b 0c 0d"
same_data one.raw $web/disk0.img
same_data two.raw $web/disk1.img
(($(du -k "$vms/$web/disk0.img" | cut -f1) < 16384)) || fail "the disk is not thin"
expect 0 $web a list
expect 0 "guest $web: imported" a events
refused 1 "use --new-identity" web.vmx
[[ $(sha256sum ./*) == "$before" ]] || fail "the source was modified"

echo "# export, and the way back"
expect 0 "exported to $PWD/web.ova" a export $web web.ova
expect 1 "exists already" a export $web web.ova
expect 0 "copy: imported" a import web.ova --name copy --new-identity
has_keys copy "${kept[@]}"
! grep -q 'nic.0.mac\|smbios\|564d0001' "$vms/copy/guest.conf" || fail "the identity was kept"
same_data one.raw copy/disk0.img
same_data two.raw copy/disk1.img
expect 0 "web-disk1.qcow2" a export $web web.qcow2
qemu-img compare -q one.raw web.qcow2 || fail "the first qcow2 file differs"
qemu-img compare -q two.raw web-disk1.qcow2 || fail "the second qcow2 file differs"

echo "# a warm import"
raw_disk seen.raw 4
esxi_create SESPARSE
esxi_snapshot 500000
expect 0 "copied up to its last snapshot" a import tree/a/a.vmx --warm
expect 3 "in use" a import tree/a/a.vmx --cutover
[[ ! -e $vms/a ]] || fail "a partial guest is visible"
esxi_power_off
expect 0 "1 new, 1 from earlier passes" a import tree/a/a.vmx --cutover --no-start --verify
same_data seen.raw a/disk0.img

echo "# bad input"
head -c $(($(stat -c %s web.ova) / 2)) web.ova >cut.ova
refused 1 "truncated" cut.ova --new-identity
vmx leak ../data.lun >leak.vmx
refused 3 "leads outside" leak.vmx
rm base-s001.vmdk
refused 1 "the extent base-s001.vmdk is missing" web.vmx --new-identity
