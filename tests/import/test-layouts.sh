#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Imports from VMFS-5 and VMFS-6 datastores with each layout of files, partitions and extents.
# CASES names the cases to run.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/datastores.sh"
cluster bottle a=alpha --zone here
volume data a --size 1G --slots 2
expect 0 "" a create first memory=16M

# on_both NAME [RAW]
on_both() {
    local version
    for version in 5 6; do
        datastore $version
        expect 0 "$1: imported" a import ds.img --all
        arrived "$@"
    done
}

case_direct() { guest thin 8M 0 1 5 7 && on_both thin; }
case_lazy() { guest lazy 8M 1 5 && on_both lazy; }
case_indirect() { guest thin 25G 1 1023 1024 16384 25599 && on_both thin; }
case_large_blocks() { guest large 1100M 0 511 512 700 1024 1099 && on_both large; }
# Reading its holes would take hours.
case_double_indirect() { guest huge 12T 0 262144 2621440 12582911 && on_both huge; }

case_snapshot() {
    guest thin 8M 0 5
    qemu-img create -q -f vmdk -b thin.vmdk -F vmdk tree/thin/delta.vmdk
    qemu-io -f vmdk -c 'write -q 1020k 8k' -c 'write -q 3M 4k' tree/thin/delta.vmdk
    qemu-img convert tree/thin/delta.vmdk merged.raw
    ln -s delta.vmdk tree/thin/link.vmdk
    vmx thin link.vmdk >tree/thin/thin.vmx
    on_both thin merged.raw
}

# delta NAME PARENT: a VMFSsparse snapshot of the 8 MiB guest "thin", with seeded writes of data and
# of zeros, which merged.raw gets too.
delta() {
    local size writes=(-c "write -q -P 0 $((RANDOM % 512))k 200k")
    # A header, and an empty grain directory at sector 4.
    perl -e 'print pack(q(a4 V7 @2560), "COWD", 1, 3, 16384, 1, 4, 4, 5)' >"tree/thin/$1-delta.vmdk"
    # Its four grain tables follow.
    perl -e 'print pack("V4", 5, 37, 69, 101)' | put "tree/thin/$1-delta.vmdk" 2048
    truncate -s $((133 * 512)) "tree/thin/$1-delta.vmdk"
    descriptor "parentFileNameHint=\"$2.vmdk\"" "RW 16384 VMFSSPARSE \"$1-delta.vmdk\"" |
        sed "s/ffffffff/$(sed -n 's/^CID=//p' "tree/thin/$2.vmdk")/" >"tree/thin/$1.vmdk"
    for _ in {1..60}; do
        size=$((RANDOM % 20 * 512 + 512))
        writes+=(-c "write -q -P $((RANDOM % 4)) $((RANDOM % 16000 * 512)) $size")
    done
    qemu-io -t unsafe -f vmdk "${writes[@]}" "tree/thin/$1.vmdk"
    qemu-io -t unsafe -f raw "${writes[@]}" merged.raw
}

case_esxi_snapshots() {
    RANDOM=1
    guest thin 8M 0 1 5 6
    cp tree/thin/thin-flat.vmdk merged.raw
    delta first thin
    delta second first
    vmx thin second.vmdk >tree/thin/thin.vmx
    on_both thin merged.raw
}

case_folders() {
    local deep=tree/.a/b/c/d/e
    guest thin 2M 1
    touch tree/thin/log-{1..1000}
    mkdir -p $deep
    mv tree/thin $deep
    on_both thin $deep/thin/thin-flat.vmdk
}

case_extents() {
    local version
    guest thin 1G {0..15} 1000
    for version in 5 6; do
        datastore $version
        mv ds.img other.img
        datastore $version b.img c.img
        refused 1 "is missing (in ESXi: naa.6002:1)" ds.img --guest thin
        refused 1 "extent 3 of 3" ds.img --extents b.img --guest thin
        refused 1 "extent 1 of 3" c.img --extents b.img --guest thin
        refused 1 "other.img belongs to a different" ds.img --extents b.img,other.img --guest thin
        refused 1 "places is not a VMFS extent" ds.img --extents places --guest thin
        refused 1 "none.img: No such file" ds.img --extents none.img --guest thin
        expect 0 "thin/thin.vmx" a import ds.img --extents b.img,c.img --inspect
        device=$(losetup -f --show b.img)
        expect 0 "thin: imported" a import c.img --extents "$device,ds.img" --all
        detach
        arrived thin
    done
    refused 2 "is not one" tree/thin/thin.vmx --extents b.img
}

# lun LABEL SECTOR-SIZE IMAGE...: lun.img gets a partition for each.
lun() {
    local image start=$((1 << 20)) size=$((5 << 30)) table="label: $1"
    rm -f lun.img
    truncate -s 11G lun.img
    for image in "${@:3}"; do
        table+=$'\n'"start=$((start / $2)), size=$((size / $2))"
        qemu-img convert -n --target-is-zero -f raw "$image" \
            --target-image-opts "driver=raw,offset=$start,file.filename=lun.img"
        start=$((start + size))
    done
    device=$(losetup -f --show -b "$2" lun.img)
    sfdisk -q --no-reread --no-tell-kernel "$device" <<<"$table"
    detach
}

from_lun() {
    lun "$@"
    expect 0 "thin: imported" a import lun.img --all
    arrived thin
}

case_partitions() {
    guest thin 8M 0 5
    datastore 5
    from_lun dos 512 ds.img
    datastore 6 other.img
    from_lun gpt 512 other.img ds.img
    datastore 6
    from_lun gpt 4096 ds.img
    lun gpt 512 other.img ds.img
    refused 1 "more than one datastore" lun.img --guest thin
    # On ESXi's boot disk, its system volume precedes the datastore.
    printf '\1' | put other.img $((0x1000d2))
    from_lun gpt 512 other.img ds.img
}

case_truncated_lun() {
    guest thin 1M 0
    datastore 6
    lun gpt 512 ds.img
    truncate -s 100M lun.img
    refused 1 "lun.img is truncated" lun.img
}

run_cases
