#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# An import succeeds only if it has read everything, and imports and exports remove only their own
# files.  CASES names the cases to run.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/gate.sh"
cluster bottle a=alpha --zone here
volume data a --size 1G --slots 2

# only_b_arrives WORDS
only_b_arrives() {
    expect 1 "$1" a import ds.img --all
    [[ ! -e $vms/a ]] || fail "an unreadable guest was imported"
    arrived b
}

# damaged NAME PART OFFSET BYTES WORDS: guest a is refused on both versions.
damaged() {
    local version
    guest a 300M 0 299
    truncate -s 1G tree/a/a-flat.vmdk
    guest b 2M 0
    for version in 5 6; do
        datastore $version
        change "${@:1:4}"
        only_b_arrives "$5"
    done
}

zeros='\0\0\0\0\0\0\0\0'
case_lost_pointer() { damaged a-flat.vmdk pointers 0 "$zeros" "a/a-flat.vmdk: its block map is"; }
case_unknown_address() { damaged a-flat.vmdk pointers 0 '\x11' "damaged or not supported"; }
case_lost_vmx() { damaged a.vmx lock 0 "$zeros" "a/a.vmx: its file descriptor is damaged"; }
case_lost_folder() { damaged a lock 0 "$zeros" "a: its file descriptor is damaged"; }

case_lost_listing() {
    damaged a data 0 "$zeros" "a: the directory is damaged"
    expect 0 "a: the directory is damaged" a import ds.img --inspect
}

case_locked() {
    damaged a-flat.vmdk lock 0x24 '\1' "a/a-flat.vmdk: in use, locked by the ESXi host"
    change a-flat.vmdk lock 0x32 '\x02\0\0\0\0\x2a'
    refused 3 "02:00:00:00:00:2a" ds.img --guest a --dry-run
    truncate -s 300M tree/a/a-flat.vmdk
    expect 0 "last writes may be missing" a import ds.img --guest a --ignore-locks
    arrived a
    change a-flat.vmdk lock 0x24 '\3'
    refused 3 "in use" ds.img --guest a
    change a-flat.vmdk lock 0x24 '\2' # read-only, as the parent of a running linked clone is
    expect 0 "a: imported" a import ds.img --guest a
    arrived a
    touch tree/a/a.vmx.lck
    damaged a.vmx.lck lock 0x24 '\1' "a/a.vmx.lck: in use"
    refused 3 "in use" ds.img --guest a
}

case_locked_on_nfs() {
    guest a 2M 0
    touch tree/a/{a.vmx.lck,.lck-0123000000000000}
    refused 3 "a.vmx is in use" tree/a/a.vmx
    expect 0 "a.vmx.lck exists" a import tree/a/a.vmx --ignore-locks
    arrived a
}

# Like ESXi's writes, those to ds.img bypass the page cache of the device.
case_started_meanwhile() {
    guest a 2M 0
    guest b 2M 0
    vmx a a.vmdk ../b/b.vmdk >tree/a/a.vmx
    datastore 5
    device=$(losetup -f --show ds.img)
    hold disk1.img import "$device" --guest a
    change a-flat.vmdk lock 0x24 '\1'
    then_fails 3 "a/a-flat.vmdk: in use"
    change a-flat.vmdk lock 0x24 '\0'
    hold disk1.img import "$device" --guest a
    change a-flat.vmdk metadata 0x2c '\1'
    then_fails 3 "modified during the import"
    detach
}

case_read_error() {
    guest a 2M 0
    datastore 5
    hold disk0.img import ds.img --all
    truncate -s 40M ds.img
    then_fails 1 "ds.img is truncated"
}

case_first_disk_modified() {
    guest a 2M 0
    guest b 2M 0
    vmx a a/a.vmdk b/b.vmdk >tree/a.vmx
    hold disk1.img import tree/a.vmx
    echo new | put tree/a/a-flat.vmdk 0
    then_fails 3 "a-flat.vmdk was modified"
}

# bad_extents WORDS EXTENT-LINE...
bad_extents() {
    raw_disk one 1
    descriptor "${@:2}" >bad.vmdk
    refused 1 "$1" bad.vmdk
}

case_short_after_offset() { bad_extents "one is truncated" 'RW 2048 FLAT "one" 8'; }
case_zero_extent() { bad_extents "'RW 8 ZERO' is not" 'RW 8 ZERO' 'RW 8 VMFS "one"'; }
case_read_only_extent() { bad_extents "not supported" 'RW 8 VMFS "one"' 'RDONLY 8 VMFS "one"'; }
case_unquoted_extent() { bad_extents "names 2 extents" 'RW 8 VMFS "one"' 'RW 8 VMFS one'; }

case_small_sparse_extent() {
    qemu-img create -q -f vmdk sparse 1M
    bad_extents "smaller than the descriptor says" 'RW 4096 SPARSE "sparse"'
}

# A header, a grain directory at sector 4, a grain table at 5 and one grain at 37.
case_short_delta() {
    perl -e 'print pack(q(a4 V7 @2048 V @2560 V @18944 a512),
        "COWD", 1, 3, 4096, 1, 4, 1, 38, 5, 37, "data")' >./delta
    descriptor 'RW 4096 VMFSSPARSE "delta"' >a.vmdk
    printf data >a.raw
    truncate -s 2M a.raw
    expect 0 "a: imported" a import a.vmdk
    arrived a a.raw
    truncate -s 2560 delta
    refused 1 "delta is truncated" a.vmdk
}

case_name_taken_meanwhile() {
    guest a 2M 0
    hold disk0.img import tree/a/a.vmx
    mkdir "$vms/a"
    raw_disk theirs.raw 1
    cp theirs.raw "$vms/a/disk0.img"
    then_fails 1 "already"
    arrived a theirs.raw
}

case_export_name_taken_meanwhile() {
    guest a 2M 0
    guest b 2M 0
    vmx two a/a.vmdk b/b.vmdk >tree/two.vmx
    expect 0 "two: imported" a import tree/two.vmx
    mkdir out
    wait_until a show two
    hold disk1.img export two out/two.qcow2
    echo theirs >out/two-disk1.qcow2
    then_fails 1 "two-disk1.qcow2: File exists"
    [[ $(ls -A out) == two-disk1.qcow2 && $(<out/two-disk1.qcow2) == theirs ]] ||
        fail "the export has left its own files, or changed another"
}

run_cases
