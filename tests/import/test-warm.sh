#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# import --warm and --cutover, from a folder (as on NFS) and from VMFS.
# CASES names the cases to run.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/gate.sh"
source "$srcdir/tests/import/esxi.sh"
cluster bottle a=alpha --zone here
volume data a --size 1G --slots 2
expect 0 "" a create first memory=16M
stage=$dir/a/data/.warm/a.stage
copy=$stage/a/disk0.img
a=tree/a/a.vmx

# running TYPE [SIZE]: a guest with one snapshot.
running() {
    head -c 5M /dev/urandom >seen.raw
    truncate -s "${2:-20M}" seen.raw
    esxi_create "$1"
    esxi_snapshot 2000000
}

# copies KEPT NEW ARGUMENT...: so many images of the chain.
copies() { imports ".disks[0] | .images_kept == $1 and .images_copied == $2" "${@:3}"; }
no_copy() { [[ -z $(ls -A "$dir/a/data/.warm") ]] || fail "a warm copy is left"; }
abandon() { expect 0 "a: warm copy removed" a import gone.vmx --abandon --name a && no_copy; }

not_startable() {
    [[ ! -e $vms/a ]] || fail "a partial guest is visible"
    expect 1 "no guest" a start a
}

# stops CODE WORDS ARGUMENT...
stops() { expect "$1" "$2" a import "${@:3}" && not_startable; }

# finishes KEPT NEW ARGUMENT...
finishes() {
    copies "$@" --cutover --no-start --verify
    arrived a seen.raw
    no_copy
}

case_folder() {
    local type
    for type in VMFSSPARSE SESPARSE; do
        running $type
        copies 0 1 $a --warm --dry-run
        no_copy
        expect 0 "a: copied up to its last snapshot" a import $a --warm memory=48M
        ! grep "not consistent" "$dir/last.out" || fail "a misleading note"
        cmp tree/a/a-0-flat.vmdk "$copy"
        not_startable
        copies 1 0 $a --warm
        esxi_snapshot 0
        esxi_snapshot 1000000
        cp seen.raw frozen.raw
        esxi_snapshot 500000
        copies 1 3 $a --warm --verify
        cmp frozen.raw "$copy"
        esxi_power_off
        qemu-img compare -q tree/a/a-4.vmdk seen.raw || fail "qemu-img reads the chain differently"
        echo 'disk.EnableUUID = "TRUE"' >>$a
        imports '.conf | .memory == "48M" and .tags == "new" and
            .["disk.0.serial"] == "6000c29102030405060708090a0b0c0d"' \
            $a --cutover --dry-run tags=new
        finishes 4 1 $a
    done
}

# Reading the whole disk, or looking up each of its grains, would take hours.
case_huge() {
    running SESPARSE 8T
    printf '\2' | put tree/a/a-1-delta.vmdk 49 # as ESXi 8.0 U3 writes it
    copies 0 1 $a --warm
    esxi_power_off
    imports '.disks[0].delta_bytes | . > 1000000 and . < 2200000' $a --cutover --no-start
    arrived a seen.raw
}

# in_use VERSION: writes the datastore with the locks of the running guest.
in_use() {
    local file
    datastore "$1"
    change a-0-flat.vmdk lock 0x24 '\2'
    for file in a.vmx a.vmx.lck "a-$esxi_top-delta.vmdk"; do change "$file" lock 0x24 '\1'; done
}

on_vmfs() {
    running "$2"
    in_use "$1"
    device=$(losetup -f --show ds.img)
    copies 0 1 "$device" --guest a --warm
    esxi_snapshot 500000
    in_use "$1"
    change a-1-delta.vmdk lock 0x24 '\1'
    stops 3 "a-1-delta.vmdk: in use" "$device" --guest a --warm
    change a-1-delta.vmdk lock 0x24 '\2'
    copies 1 1 "$device" --all --warm
    stops 3 "in use" "$device" --guest a --cutover
    esxi_power_off
    datastore "$1"
    change a-2-delta.vmdk lock 0x24 '\1'
    stops 3 "a-2-delta.vmdk: in use" "$device" --guest a --cutover
    change a-2-delta.vmdk lock 0x24 '\0'
    finishes 2 1 "$device" --guest a
    detach
}
case_vmfs5() { on_vmfs 5 VMFSSPARSE; }
case_vmfs6() { on_vmfs 6 SESPARSE; }

# Only the block map shows this change.
case_block_moved() {
    running SESPARSE 1G
    esxi_power_off
    datastore 6
    copies 0 1 ds.img --all --warm
    local at
    at=$(awk '$1 == "a-0-flat.vmdk" { print $5 }' places)
    dd if=ds.img bs=8 skip=$((at / 8 + 1)) count=1 status=none | put ds.img "$at"
    stops 3 "a-0.vmdk has changed" ds.img --all --cutover
    abandon
}

case_still_running() {
    running SESPARSE
    copies 0 1 $a --warm
    stops 3 "a-1-delta.vmdk is in use" $a --cutover --ignore-locks
    esxi_mark 0
    stops 3 "still running" $a --cutover
    esxi_power_off
    local lock
    for lock in a.vmx.lck .lck-0123000000000000; do
        touch tree/a/$lock
        stops 3 "a.vmx is in use" $a --cutover
        rm tree/a/$lock
    done
    cmp tree/a/a-0-flat.vmdk "$copy"
    finishes 1 1 $a
}

case_refusals() {
    running VMFSSPARSE
    stops 1 "no warm copy of a" $a --cutover
    stops 1 "no warm copy of a" $a --abandon
    stops 2 "only one of" $a --warm --cutover
    stops 2 "relies on locks" $a --warm --ignore-locks
    stops 2 "need a .vmx file" seen.raw --warm
    sed s/a-1.vmdk/a-0.vmdk/ $a >tree/a/bare.vmx
    stops 3 "has no snapshot" tree/a/bare.vmx --warm
    { cat $a && echo 'scsi0:0.mode = "independent-persistent"'; } >tree/a/independent.vmx
    stops 3 "scsi0:0 is an independent" tree/a/independent.vmx --warm
    no_copy
    copies 0 1 $a --warm
    sed 's/"a"/"other"/' $a >tree/a/other.vmx
    stops 3 "is of another guest" tree/a/other.vmx --warm --name a
    stops 0 "would be removed" $a --abandon --dry-run
    stops 3 "still running" $a
    expect 0 "its warm copy is not used" a import $a --ignore-locks
    arrived a seen.raw
    copies 1 0 $a --warm
    echo '{' >"$stage/.state.json"
    stops 1 "is damaged" $a --warm
    abandon
}

# unnoticed FILE COMMAND...: changes the file, but not its modification time.
unnoticed() { touch -r "$1" stamp && "${@:2}" && touch -r stamp "$1"; }

case_snapshot_deleted() {
    running SESPARSE
    copies 0 1 $a --warm
    esxi_power_off
    unnoticed tree/a/a-0-flat.vmdk cp seen.raw tree/a/a-0-flat.vmdk
    sed s/a-1.vmdk/a-0.vmdk/ $a >tree/a/merged.vmx
    stops 3 "has been deleted" tree/a/merged.vmx --cutover
    sed -i s/c0000000/d0000000/ tree/a/a-0.vmdk
    stops 1 "CID mismatch" $a --warm
    sed -i s/c0000000/d0000000/ tree/a/a-1.vmdk
    stops 3 "a-0.vmdk has changed" $a --cutover
    stops 0 "disk0.img is copied from the start" $a --warm
    finishes 1 1 $a
}

case_changed_meanwhile() {
    running VMFSSPARSE
    hold disk0.img import $a --warm
    stops 3 "another import of a is running" $a --warm
    stops 3 "another import of a is running" $a --abandon
    unnoticed tree/a/a-0.vmdk sed -i s/c0000000/d0000000/ tree/a/a-[01].vmdk
    then_fails 3 "a-0.vmdk was modified"
    esxi_power_off
    stops 3 "cannot be used" $a --cutover
    abandon
}

# In data and in a hole of the source, with and without deltas.
case_comparison() {
    local at
    running SESPARSE 16G
    perl "$esxi_tools/make-delta.pl" SESPARSE tree/a/a-1-delta.vmdk seen.raw 1 0
    esxi_power_off
    for at in 100 $((9 << 30)); do
        copies 0 1 $a --warm
        echo wrong | put "$copy" $at
        stops 1 "disk0.img differs from its source" $a --cutover --verify
        stops 3 "failed a comparison" $a --cutover
    done
    copies 0 1 $a --warm --verify
    echo wrong | put "$copy" 100
    stops 1 "disk0.img differs from its source" $a --warm --verify
    abandon
}

# The frozen file changes without a trace in its metadata.
case_compared_after_the_start() {
    running SESPARSE
    perl "$esxi_tools/make-delta.pl" SESPARSE tree/a/a-1-delta.vmdk seen.raw 1 0
    copies 0 1 $a --warm
    esxi_power_off
    cp -p tree/a/a-0-flat.vmdk whole
    unnoticed tree/a/a-0-flat.vmdk put tree/a/a-0-flat.vmdk 100 <<<changed
    expect 1 "a differs from its source" a import $a --cutover
    check runs_on a a
    expect 1 "a differs from its source" a import $a --cutover

    # What the guest writes is no difference.
    expect 0 "" a stop a
    echo own | put "$vms/a/disk0.img" 4096
    cp -p whole tree/a/a-0-flat.vmdk
    imports '.verified and (.started | not)' $a --cutover
    assert 'length == 0' a snapshot ls a
    expect 1 "there is a guest a" a import $a --cutover
    expect 0 "" a delete a --yes
}

# interrupted_at_the_start: the guest is published, and has not run.
interrupted_at_the_start() {
    running SESPARSE
    copies 0 1 $a --warm
    esxi_power_off
    halt_at a guest.wish a import $a --cutover
    kill_hard a
    start_daemon a
    wait "$rig_held" || :
}

case_repeated() {
    interrupted_at_the_start
    imports '.verified and .started' $a --cutover
    check runs_on a a
    expect 0 "" a stop a
    expect 0 "" a delete a --yes

    echo "# neither another machine nor an original that has run makes the copy wrong"
    interrupted_at_the_start
    cp -p $a original.vmx
    sed -i /^uuid.bios/d $a
    echo 'uuid.bios = "56 4d 11 22 33 44 55 66-77 88 99 aa bb cc dd ee"' >>$a
    expect 1 "there is a guest a" a import $a --cutover
    cp -p original.vmx $a
    perl "$esxi_tools/make-delta.pl" SESPARSE tree/a/a-1-delta.vmdk seen.raw 7 300000
    expect 3 "its original has changed since" a import $a --cutover
    check state_is a a stopped
    expect 0 "" a start a
    expect 1 "nothing can be compared" a import $a --cutover
    expect 0 "" a stop a
    expect 0 "" a delete a --yes
}

# The second disk has the snapshots of VMware Workstation, which qemu-img applies.
case_interrupted() {
    running SESPARSE
    raw_disk b.raw 4
    vmdk b.raw tree/a/b-0.vmdk monolithicSparse
    qemu-img create -q -f vmdk -b b-0.vmdk -F vmdk tree/a/b-1.vmdk
    qemu-io -f vmdk -c 'write -q -P 0 0 128k' -c 'write -q 1M 4k' tree/a/b-1.vmdk
    printf '%s\n' 'scsi0:1.present = "TRUE"' 'scsi0:1.fileName = "b-1.vmdk"' >>$a
    hold disk1.img import $a --warm
    expect 0 "" a task cancel "$task"
    : >$gate/hold
    not_startable
    imports '[.disks[].images_kept] == [1, 0]' $a --warm
    esxi_power_off
    hold disk1.img import $a --cutover
    kill -KILL "$(pgrep -P "${running[a]}" botella-convert)"
    then_fails 4 "exited unexpectedly"
    not_startable
    # The first disk has a part of this snapshot, so it does not fit another.
    mv tree/a/a-1.vmdk original
    sed s/c0000001/d0000001/ original >tree/a/a-1.vmdk
    stops 3 "a-1.vmdk has changed" $a --cutover
    mv original tree/a/a-1.vmdk
    imports '.verified and [.disks[].images_kept] == [1, 1]' $a --cutover --no-start --verify
    qemu-img compare -q tree/a/b-1.vmdk "$vms/a/disk1.img" || fail "the second disk differs"
    arrived a seen.raw
}

case_half_applied() {
    running SESPARSE
    copies 0 1 $a --warm
    esxi_snapshot 100000
    local delta=tree/a/a-1-delta.vmdk
    cp -p $delta whole
    unnoticed $delta put $delta $((8 * 512 + 15)) <<<x # the second entry of the directory
    stops 1 "a-1-delta.vmdk is truncated or damaged" $a --warm
    cp -p whole $delta
    copies 1 1 $a --warm
    esxi_power_off
    finishes 2 1 $a
}

case_start_fails() {
    running VMFSSPARSE
    copies 0 1 $a --warm
    esxi_power_off
    expect 1 "a was imported, but not started" a import $a --cutover boot.kernel=missing
    arrived a seen.raw
}

run_cases
