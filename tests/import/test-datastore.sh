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
header=$'# Disk DescriptorFile\nCID=1\nparentCID=ffffffff\ncreateType="vmfs"\n'

# unpack VERSION: that sample becomes the datastore.
unpack() {
    zcat "$samples/vmfs/vmfs$1.bin.gz" |
        dd of=vmfs.img bs=64K iflag=fullblock conv=sparse status=none
}

# put OFFSET: writes its input into the datastore.
put() { dd of=vmfs.img bs=8K seek="$1" oflag=seek_bytes conv=notrunc status=none; }

# add_guest NAME, then the offsets of: the name, size and data of file4; the name and data of file5.
add_guest() {
    local descriptor=$header$'RW 16 VMFS "a.vmx"\n'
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
    unpack "$1"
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

# The rest gives the VMFS-6 sample a disk of 8 MiB; docs/internals/vmware-vmfs.md has the format.
# ESXi has not read the result.  These are the metadata of the empty files file1 to file3.
metadata_of=([1]=0x1835000 [2]=0x1837000 [3]=0x1839000)

# put_number OFFSET TYPE VALUE: TYPE is one of Perl's pack().
put_number() { perl -e 'print pack shift, shift' "$2" $(($3)) | put $(($1)); }

# name_file NUMBER NAME LENGTH
name_file() {
    printf '%s\0' "$2" | put $((0x9c31058 + ($1 - 1) * 0x120))
    put_number $((metadata_of[$1] + 0x14)) 'Q<' "$3"
}

# add_text NUMBER NAME TEXT: so short a text is stored with the metadata.
add_text() {
    name_file "$1" "$2" ${#3}
    printf %s "$3" | put $((metadata_of[$1] + 0x200))
}

# add_block INDEX LABEL ADDRESS-FLAGS: a MiB of file3, whose sectors name the label and their
# number.  The sample has no free block, so it takes unused ones of .sbc.sf, from the last one down.
add_block() {
    local address block
    address=$(od -An -td8 --endian=little -N 8 -j $((0x1dc20000 + 8 * (369 - $1))) vmfs.img)
    block=$(((address >> 15 & 0x7fffffff) * 512 + (address >> 51)))

    seq -f "$2 sector %.0f$(printf %511s '' | tr ' ' .)" $(($1 * 2048)) $(($1 * 2048 + 2047)) |
        cut -c 1-511 | put $(((17 + block) << 20))
    put_number $((metadata_of[3] + 0x600 + 8 * $1)) 'Q<' $((address & ~0x7fff | 1 | $3))
}

# add_extent NAME LAYOUT: each MiB is written (W), a hole (.), or stale and to be zeroed (Z).
add_extent() {
    local at=${metadata_of[3]} allocated=${2//./} stale=${2//[!Z]/} flags=0xa index
    [[ $allocated == "$2" ]] || flags=0x9 # thin

    name_file 3 "$1-flat.vmdk" $((8 << 20))
    put_number $((at + 0x10)) V $flags
    put_number $((at + 0x1c)) 'Q<' $((1 << 20)) # the block size
    put_number $((at + 0x24)) 'Q<' ${#allocated}
    put_number $((at + 0x44)) V 1 # direct addresses
    put_number $((at + 0x48)) V ${#stale}
    put_number $((at + 0x50)) V ${#allocated}
    put_number $((at + 0x89)) C 20 # the block size, as a shift

    for index in {0..7}; do
        case ${2:index:1} in
        W) add_block "$index" "$1" 0 ;;
        Z) add_block "$index" STALE 0x80 ;;
        esac
    done
}

# try_layout NAME LAYOUT SHA-256: holes and stale blocks must read as zeros.
try_layout() {
    echo "# $1"
    unpack 6
    add_text 1 "$1.vmx" "$(vmx "$1" "$1.vmdk")"
    add_text 2 "$1.vmdk" "${header}RW 16384 VMFS \"$1-flat.vmdk\""$'\n'
    add_extent "$1" "$2"

    expect 0 "$1: imported" a import vmfs.img --all
    is "$(sha256sum <"$vms/$1/disk0.img")" "$3  -" "the content of $1"
}

try_layout eager WWWWWWWW a7a4e0a1e5ddf8f3de81b4c340001606e360477c4b81246743567fb8db6a1590
try_layout thin WW...WWW 73b22c596bc47f852ba1a8e7103ca269498e640fca039701e9204f5a84070748
try_layout lazy WWZZZWZW 0d7f7fea5d443f816f9092135625477be09a307eb86b0ce2d0122ff75de1fd04
