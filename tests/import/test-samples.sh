#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Public definitions, disks and datastores that VMware's own programs have written.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/common.sh"
source "$srcdir/tests/import/samples.sh"
cluster bottle a=alpha --zone here
volume data a --size 2G --slots 2

echo "# definitions"
while read -r file vcpus memory firmware disks nics macs; do
    [[ $file != '#' ]] || continue
    a import "$samples/$file" --inspect --json >inspected.json
    got=$(jq -r '"\(.vcpus) \(.memory_mib) \(.firmware) \(.disks | length) \(.nics | length)"' \
        inspected.json)
    [[ $got == "$vcpus $memory $firmware $disks $nics" ]] || fail "$file: $got"
    got=$(jq -r '[.nics[].mac] | join(",")' inspected.json)
    [[ $macs == - || $got == "$macs" ]] || fail "$file: $got"
done <"$srcdir/tests/import/samples/definitions.tsv"

echo "# disks"
cp "$samples"/disks/* .
gunzip sesparse.vmdk.gz
# These digests of the raw content are from vmdk-rs, the source of the disks.
while read -r name digest; do
    expect 0 "imported" a import "$name.vmdk"
    [[ $(sha1sum <"$vms/$name/disk0.img") == "$digest  -" ]] || fail "the content of $name"
done <<DIGESTS
monolithicSparse dd2fade471d68658b2ebbff7474f5d0a99da8989
streamOptimized dd2fade471d68658b2ebbff7474f5d0a99da8989
twoGbMaxExtentSparse dd2fade471d68658b2ebbff7474f5d0a99da8989
streamOptimizedWithMarkers b6fd01dd1b93b3589e6d76f7507af55c589ef69d
vmfs_thick 17eaf058191c5f2639d8f983ca7633e4f47087d1
DIGESTS
head -c 16M /dev/zero | tr '\0' a >a.raw
truncate -s 512M a.raw
printf '%s\n' '# Disk DescriptorFile' version=1 CID=fffffffe parentCID=ffffffff \
    'createType="seSparse"' 'RW 1048576 SESPARSE "sesparse.vmdk"' >sesparse-descriptor.vmdk
expect 0 "imported" a import sesparse-descriptor.vmdk
same_data a.raw sesparse-descriptor/disk0.img
raw_disk base.raw 512
header='# Disk DescriptorFile\nCID=1\nparentCID=%s\ncreateType="vmfs"\n%s\nRW 1048576 %s\n'
# shellcheck disable=SC2059
{
    printf "$header" ffffffff '#' 'VMFS "base.raw"' >base.vmdk
    printf "$header" 1 'parentFileNameHint="base.vmdk"' 'SESPARSE "sesparse.vmdk"' >snapshot.vmdk
}
expect 0 "snapshots are merged" a import snapshot.vmdk
dd if=a.raw of=base.raw bs=1M count=16 conv=notrunc status=none
same_data base.raw snapshot/disk0.img
truncate -s -512 sesparse.vmdk
refused 1 "sesparse.vmdk is truncated" snapshot.vmdk
expect 0 "disk0.img: 8.0 GiB" a import "$samples/ovf/ubuntu.2.0.ovf"
refused 1 "vmfs_thick-000001-delta.vmdk is missing" vmfs_thick-000001.vmdk
refused 1 "damaged" sesparse.vmdk
refused 1 "damaged" ttylinux.ova

echo "# 21 disks"
cp "$samples/vmx/v2v-vmx-1.vmx" .
mapfile -t files < <(a import v2v-vmx-1.vmx --inspect --json | jq -r '.disks[].file')
for n in "${!files[@]}"; do qemu-img create -q -f vmdk "${files[n]}" $((n + 1))M; done
expect 0 "disk20.img: 21.0 MiB" a import v2v-vmx-1.vmx
