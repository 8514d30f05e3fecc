#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Imports from real VMFS-5 and VMFS-6 datastores.  The samples hold no guest, so two of their files
# are overwritten in place: one is both the .vmx file and the disk's extent, the other the disk's
# descriptor.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/common.sh"
source "$srcdir/tests/import/samples.sh"
need sfdisk losetup
[[ -c /dev/loop-control ]] || skip "no loop devices"
cluster bottle a=alpha --zone here
volume data a --size 1G --slots 2

# put OFFSET: writes its input into the datastore.
put() { dd of=vmfs.img bs=8K seek="$1" oflag=seek_bytes conv=notrunc status=none; }

# add_guest NAME, then the offsets of: the name, size and data of file4; the name and data of file5.
add_guest() {
    local descriptor=$'# Disk DescriptorFile\nCID=1\nparentCID=ffffffff\ncreateType="vmfs"\n'
    descriptor+=$'RW 16 VMFS "a.vmx"\n'
    { vmx "$1" /vmfs/volumes/0123-4567/directory/a.dsk; printf '#%8192s' ''; } >padded
    head -c 8192 padded >data.raw
    printf a.dsk | put "$2"
    printf '%b' "\\x$(printf %x ${#descriptor})" | put "$3"
    printf %s "$descriptor" | put "$4"
    printf a.vmx | put "$5"
    put "$6" <data.raw
}

# try_version VERSION OFFSET...
try_version() {
    local name=on-vmfs$1 before
    echo "# VMFS-$1"
    zcat "$samples/vmfs/vmfs$1.bin.gz" |
        dd of=vmfs.img bs=64K iflag=fullblock conv=sparse status=none
    expect 0 "Guests:    0" a import vmfs.img --inspect
    refused 1 "has no guests" vmfs.img
    add_guest "$name" "${@:2}"
    expect 0 "directory/a.vmx" a import vmfs.img --inspect
    refused 2 "--guest NAME or --all" vmfs.img
    refused 1 "has no guest other" vmfs.img --guest other
    expect 0 "$name: imported" a import vmfs.img --guest "$name" --name "$name"
    same_data data.raw "$name/disk0.img"
    a delete "$name" --yes >/dev/null

    echo "# as the partition of a LUN"
    rm -f lun.img
    truncate -s 1100M lun.img
    printf 'label: gpt\nstart=2048, type=AA31E02A-400F-11DB-9590-000C2911D1B8\n' | sfdisk -q lun.img
    dd if=vmfs.img of=lun.img bs=64K seek=16 conv=sparse,notrunc status=none
    before=$(stat -c %y lun.img)
    device=$(losetup -f --show lun.img)
    expect 0 "$name: imported" a import "$device" --all
    same_data data.raw "$name/disk0.img"
    wait_until is_released
    losetup -d "$device"
    device=
    [[ $(stat -c %y lun.img) == "$before" ]] || fail "the LUN was written"

    echo "# damaged"
    truncate -s 17M vmfs.img
    expect 1 "VMFS-$1 datastore cannot be read" a import vmfs.img --inspect
}

device=
at_end() { [[ -z $device ]] || losetup -d "$device"; }
is_released() { ! grep -qxF "$device" /sys/block/loop*/loop/backing_file; }

try_version 5 27394760 22176276 22176768 27394900 32505856
try_version 6 163779512 25407508 25408000 163780088 163840000

# The VMFS-6 sample, edited to hold thin and lazy-zeroed disks.
if [[ -f $samples/vmfs-cases/make-cases.py ]]; then
    need python3
    names=$(python3 "$samples/vmfs-cases/make-cases.py" cases)
    for name in $names; do
        echo "# $name"
        expect 0 "$name: imported" a import "cases/$name.img" --all
        same_data "cases/$name.raw" "$name/disk0.img"
    done
fi
