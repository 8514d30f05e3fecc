#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What delete, disk remove and iso rm must keep, and what they and volume df must account for.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/bin/common.sh"
start_hosts 1G

case_df_counts_disks() {
    new_guest counted
    add_far_disk counted
    expect 0 "Provisioned: 16.0 MiB" a volume df two
    expect 0 "" a volume df two --json
    is "$(field '.[0].guests[] | .folder, .used_bytes')" "disks/$uuid 1048576" "the disk"
    expect 0 "" a delete counted --yes
    expect 0 "" b volume df two --json
    is "$(field '.[0] | .promised_bytes, .bin_bytes, .total_bytes - .free_bytes - .other_bytes')" \
        "0 1048576 1048576" "the bin"
}

case_detached_image() {
    new_guest x
    add_far_disk x
    expect 0 "" a disk remove x 1
    expect 0 "$far" a delete x --all --yes
    [[ ! -e $far ]] || fail "--all has left $far"
    expect 0 "" a undelete x
    expect 0 "" a delete x --purge --yes --json
    is "$(field '.left[]')" "$far" "left"
    holds_data "$far"
}

case_hidden_files() {
    new_guest dotted
    add_far_disk dotted
    touch a/one/vms/dotted/.unknown "${far%/*}/.unknown"
    assert '.left == [] and .notes == []' a delete dotted --yes
    [[ ! -e a/one/vms/dotted && ! -e ${far%/*} ]] || fail "a folder is left"
    expect 0 "" a undelete dotted
    check ls a/one/vms/dotted/.unknown "${far%/*}/.unknown"
}

case_delete_in_use() {
    new_guest busy
    add_far_disk busy
    expect 3 "in use on host b" a delete busy --yes 7<>"$dir/b/${far#"$dir/a/"}"
    expect 3 "in use on host b" a delete busy --purge --yes 7<>b/one/vms/busy/disk0.img
    expect 0 "" a delete busy --yes --json
    expect 3 "in use on host b" a bin purge busy --yes \
        7<>"b/one/.recycle/$(field .bin)/guest/disk0.img"
    expect 0 "" a undelete busy
    holds_data "$near"
    holds_data "$far"
}

case_disk_in_use() {
    new_guest held
    expect 3 "in use on host b" a disk remove held 0 --delete 7<>b/one/vms/held/disk0.img
    grep -q disk0.img a/one/vms/held/guest.conf || fail "the refusal has detached the disk"
    expect 0 deleted a disk remove held 0 --delete
}

case_iso_in_use() {
    expect 0 "" a iso add data tool.iso --volume one
    expect 3 "in use on host b" a iso rm tool.iso 7<>b/one/iso/tool.iso
    new_guest boots "boot.kernel=$dir/a/one/iso/tool.iso"
    expect 3 "guest boots uses" a iso rm tool.iso
    expect 0 "" a set boots boot.kernel=
    expect 0 "" a iso rm tool.iso
}

case_named_by_another() {
    new_guest user
    new_guest lender
    expect 0 "" a set user "cdrom.0.file=$near"
    expect 3 "guest user uses" b delete lender --yes
    expect 3 "guest user uses" a disk remove lender 0 --delete
    echo "memroy = 1G" >>a/one/vms/user/guest.conf
    expect 3 "guest user uses" a delete lender --yes
    sed -i '/^memroy\|^cdrom/d' a/one/vms/user/guest.conf
    ln -s ../lender/disk0.img a/one/vms/user/link
    expect 3 "symbolic link" a delete lender --yes
    rm a/one/vms/user/link
    expect 0 "" a delete lender --yes
}

# copy_guest NAME VOLUME: as "copy", with the same UUID.
copy_guest() {
    mkdir -p "a/$2/vms"
    cp -a "a/one/vms/$1" "a/$2/vms/copy"
    sed -i 's/^name = .*/name = copy/' "a/$2/vms/copy/guest.conf"
}

case_copy_on_other_volume() {
    new_guest first
    add_far_disk first
    copy_guest first two
    expect 0 "" a delete copy --all --yes
    holds_data "$far"
    expect 0 "" a start first
    copy_guest first one
    expect 0 "guest first on volume one has the same UUID" b delete copy --all --purge --yes
    expect 0 "" b show first --json
    is "$(field '.state, .record.owner')" "running a" "the original"
    expect 0 "" a stop first
    holds_data "$far"
}

case_disk_of_copy() {
    new_guest second
    add_far_disk second
    copy_guest second one
    expect 3 "same UUID" a disk remove copy 1 --delete
    holds_data "$far"
    rm -r a/one/vms/copy
}

case_invalid_original() {
    new_guest third
    add_far_disk third
    copy_guest third one
    echo "memroy = 1G" >>a/one/vms/third/guest.conf
    expect 0 "" a delete copy --yes
    holds_data "$far"
    copy_guest third one
    sed -i /^memroy/d a/one/vms/copy/guest.conf
    truncate -s 64M a/one/vms/third/guest.conf
    expect 3 "cannot tell which files guest third uses" a delete copy --purge --yes
    holds_data "$far"
    rm -r a/one/vms/{copy,third}
}

run_cases df_counts_disks detached_image delete_in_use disk_in_use iso_in_use named_by_another \
    copy_on_other_volume disk_of_copy invalid_original
