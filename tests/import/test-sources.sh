#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Every kind of source of `botella import`, and what can be wrong with each.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/common.sh"
need tar gzip split
cluster bottle a=alpha --zone here
volume data a --size 1G --slots 2
expect 0 "" a create first memory=16M
raw_disk data.raw 4
printf '<x\1' | dd of=data.raw conv=notrunc status=none # it only begins like XML
count=0

# imports ARGUMENT...: its first disk has the data of data.raw.
imports() {
    guest=g$((++count))
    expect 0 "$guest: imported" a import "$@" --name "$guest"
    same_data data.raw "$guest/disk0.img"
    stage_is_empty || fail "scratch files are left: $*"
}

# ovf FILE-ATTRIBUTES SYSTEM...: prints a descriptor; each system has that disk and an empty one.
ovf() {
    local name
    echo "<Envelope><References><File id='f' $1/></References><DiskSection>
        <Disk diskId='d' fileRef='f' capacity='4194304'/>
        <Disk diskId='e' capacity='2' capacityAllocationUnits='byte * 2^20'/></DiskSection>
        <VirtualSystemCollection>"
    for name in "${@:2}"; do
        echo "<VirtualSystem id='$name'><VirtualHardwareSection>
            <Item><ResourceType>17</ResourceType><HostResource>ovf:/disk/d</HostResource></Item>
            <Item><ResourceType>17</ResourceType><HostResource>ovf:/disk/e</HostResource></Item>
            </VirtualHardwareSection></VirtualSystem>"
    done
    echo "</VirtualSystemCollection></Envelope>"
}

# descriptor EXTENT-LINES: prints a VMDK descriptor.
descriptor() {
    printf '# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType="vmfs"\n'
    echo "$1"
}

echo "# disk images"
for format in qcow2 vhdx vdi; do
    qemu-img convert -O $format data.raw data.$format
    imports data.$format
done
for type in dynamic fixed; do
    qemu-img convert -O vpc -o "subformat=$type,force_size" data.raw $type.vhd
    imports $type.vhd
done
imports data.raw --network lan
has_keys "$guest" "nic.0.network = lan" "disk.0.bus = virtio-blk"
for type in monolithicSparse twoGbMaxExtentFlat streamOptimized; do
    vmdk data.raw $type.vmdk $type
    imports $type.vmdk
done
qemu-img create -q -f qcow2 -b data.qcow2 -F qcow2 top.qcow2
imports top.qcow2

echo "# a size that is no multiple of 4 KiB is kept, and the guest starts"
head -c $((2049 * 512)) /dev/urandom >odd.raw
vmdk odd.raw odd.vmdk monolithicSparse
vmx odd odd.vmdk >odd.vmx
expect 0 "odd: imported" a import odd.vmx
same_data odd.raw odd/disk0.img
if command -v qemu-system-x86_64 >/dev/null; then
    expect 0 "running" a start odd
    expect 3 "shut it down, or export a clone" a export odd odd.ova
    expect 0 "" a stop odd
    expect 0 "exported" a export odd odd.ova
    refused 1 "another guest has the UUID" odd.ova
fi

echo "# a blank line before an extent does not double it"
split -d -b 1M data.raw part
descriptor $'\nRW 8192 VMFS "data.raw"' >blank.vmdk
imports blank.vmdk
descriptor "$(echo; printf 'RW 2048 VMFS "part0%d"\n' 0 1 2 3)" >blank.vmdk
imports blank.vmdk
descriptor "$(printf '\nRW 2048 VMFS "part0%d"\n' 0 1 2 3)" >blank.vmdk
refused 1 "remove any blank line" blank.vmdk

echo "# damaged images"
descriptor 'RW 9000 VMFS "data.raw"' >short.vmdk
refused 1 "the extent data.raw is truncated" short.vmdk
descriptor $'RW 8192 VMFS "data.raw"\nencryption.keySafe = "x"' >secret.vmdk
refused 1 "is encrypted" secret.vmdk
for file in monolithicSparse.vmdk streamOptimized.vmdk data.qcow2 data.vdi dynamic.vhd data.vhdx; do
    head -c $(($(stat -c %s $file) * 2 / 3 / 512 * 512)) $file >"cut-$file"
    refused 1 "damaged" "cut-$file"
done
head -c -1024 monolithicSparse.vmdk >cut.vmdk
refused 1 "truncated" cut.vmdk
head -c 4096 /dev/urandom >noise.vmdk
refused 1 "damaged" noise.vmdk
cp dynamic.vhd child.vhd
printf '\4' | dd of=child.vhd bs=1 seek=63 conv=notrunc status=none
refused 1 "differencing" child.vhd
cp monolithicSparse.vmdk parent.vmdk
qemu-img create -q -f vmdk -b parent.vmdk -F vmdk child.vmdk
qemu-io -f vmdk -c 'write -q 0 512' parent.vmdk
refused 1 "CID mismatch" child.vmdk
rm parent.vmdk
refused 1 "parent.vmdk is missing" child.vmdk
qemu-img create -q -u -f qcow2 -b loop.qcow2.tmp -F qcow2 loop.qcow2 4M
ln -s loop.qcow2 loop.qcow2.tmp
refused 1 "same chain" loop.qcow2

echo "# paths that lead out of the source"
mkdir -p ../other/vm
cp data.raw ../other/vm/
vmdk data.raw ../other/vm/far.vmdk monolithicSparse
ln -s ../other/vm/far.vmdk link.vmdk
ln -s ../other/vm/data.raw link.raw
for extent in ../other/vm/data.raw "$dir/other/vm/data.raw" link.raw /usr/bin/env; do
    descriptor "RW 8 VMFS \"$extent\"" >out.vmdk
    refused 3 "leads outside" out.vmdk
done
for disk in ../other/vm/far.vmdk "$dir/other/vm/far.vmdk" link.vmdk; do
    vmx far "$disk" >far.vmx
    refused 3 "leads outside" far.vmx
done
imports far.vmx --allow ../other
imports far.vmx --allow /
qemu-img create -q -f qcow2 -b "$dir/other/vm/data.raw" -F raw out.qcow2
refused 3 "leads outside" out.qcow2
qemu-img create -q -f qcow2 -o "data_file=$dir/other/external" external.qcow2 4M
expect 3 "" a import external.qcow2

echo "# paths of the old host"
vmx far /vmfs/volumes/1234/vm/far.vmdk >far.vmx
refused 1 "with --allow" far.vmx
imports far.vmx --allow ../other
vmx windows 'C:\VMs\Test\MONOLITHICSPARSE.VMDK' >windows.vmx
imports windows.vmx
vmx twice monolithicSparse.vmdk /vmfs/volumes/5678/twice/monolithicSparse.vmdk >twice.vmx
refused 1 "lead to the same file" twice.vmx

echo "# libvirt: the declared format counts"
domain() {
    echo "<domain type='kvm'><name>kvm</name><memory unit='MiB'>64</memory><devices>
        <disk><driver type='$1'/><source $2/><target dev='vda' bus='virtio'/></disk>
        </devices></domain>"
}
domain qcow2 "file='/var/lib/libvirt/images/top.qcow2'" >kvm.xml
imports kvm.xml
domain raw "file='$PWD/data.qcow2'" >kvm.xml
expect 0 "imported" a import kvm.xml
cmp -n "$(stat -c %s data.qcow2)" data.qcow2 "$vms/kvm/disk0.img" || fail "raw was probed"
expect 0 "" a check kvm
if device=$(losetup -f --show data.raw 2>/dev/null); then
    at_end() { losetup -d "$device"; }
    domain raw "dev='$device'" >kvm.xml
    refused 3 "leads outside" kvm.xml
    imports kvm.xml --allow "$device"
    imports "$device"
fi

echo "# OVF and OVA"
mkdir package && cd package
cp ../data.raw .
vmdk data.raw "my disk.vmdk" streamOptimized
ovf "href='my%20disk.vmdk'" one >a.ovf
for digest in 1 256 512; do
    "sha${digest}sum" --tag a.ovf "my disk.vmdk" >a.mf
    imports a.ovf
done
[[ $(stat -c %s:%b "$vms/$guest/disk1.img") == 2097152:* ]] || fail "the empty disk"
for format in ustar gnu pax; do
    tar -cf a.ova --format $format "./my disk.vmdk" ./a.mf ./a.ovf
    imports a.ova
done
tar -czf packed.ova -C .. package/a.ovf package/a.mf "package/my disk.vmdk"
imports packed.ova
head -c -20000 packed.ova >cut.ova
refused 1 "truncated" cut.ova
tar -cf a.ova a.ovf a.mf
refused 1 "is missing" a.ova
echo >>a.ovf
refused 1 "a.ovf does not match its SHA512 checksum" a.ovf
tar -cf a.ova a.ovf a.mf "my disk.vmdk"
refused 1 "does not match" a.ova
echo nonsense >a.mf
refused 1 "line 1 of the manifest" a.ovf
rm a.mf
tar -cPf a.ova a.ovf ../data.raw
refused 3 "leads outside" a.ova
tar -cf a.ova a.ovf -C .. link.vmdk
refused 3 "is a link" a.ova
for href in ../data.qcow2 "$dir/source/data.qcow2"; do
    ovf "href='$href'" one >a.ovf
    tar -cf a.ova a.ovf
    refused 3 "leads outside" a.ovf
    refused 3 "leads outside" a.ova
done
descriptor 'RW 8192 VMFS "data.raw"' >flat.vmdk
ovf "href='flat.vmdk'" one >a.ovf
tar -cf a.ova a.ovf flat.vmdk data.raw
imports a.ova
gzip <"my disk.vmdk" >disk.gz
split -d -a 9 -b 100000 disk.gz chunk.
ovf "href='chunk' compression='gzip' chunkSize='100000' size='$(stat -c %s disk.gz)'" one >a.ovf
tar -cf a.ova a.ovf chunk.*
imports a.ova
rm chunk.000000001
refused 1 "chunk.000000001 is missing" a.ovf

echo "# several guests: one that fails does not stop the others"
ovf "href='disk.gz'" red first blue >vapp.ovf
refused 2 "choose with --guest NAME or --all" vapp.ovf
imports vapp.ovf --guest blue
expect 1 "2 of 3 guests were imported" a import vapp.ovf --all
same_data data.raw red/disk0.img
same_data data.raw blue/disk0.img
