# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# For tests that import from datastores of make-datastore.c.
source "$srcdir/tests/import/common.sh"
need sfdisk losetup
[[ -c /dev/loop-control ]] || skip "no loop devices"
make_datastore=${MAKE_DATASTORE:-$builddir/tests/import/make-datastore}

device=
detach() {
    [[ -z $device ]] || losetup -d "$device"
    device=
}
at_end() { detach; }

# descriptor EXTENT-LINE...: prints a VMDK descriptor.
descriptor() {
    printf '%s\n' '# Disk DescriptorFile' version=1 CID=1 parentCID=ffffffff \
        'createType="vmfs"' "$@"
}

# put FILE OFFSET: writes its input there.
put() { dd of="$1" bs=64K seek="$2" oflag=seek_bytes conv=notrunc status=none; }

# guest NAME SIZE MIB...: makes tree/NAME, with a disk that has data in each MIB.
guest() {
    local flat=tree/$1/$1-flat.vmdk mib
    mkdir -p "tree/$1"
    truncate -s "$2" "$flat"
    for mib in "${@:3}"; do head -c 1M /dev/urandom | put "$flat" $((mib << 20)); done
    descriptor "RW $(($(stat -c %s "$flat") / 512)) VMFS \"$1-flat.vmdk\"" >"tree/$1/$1.vmdk"
    vmx "$1" "$1.vmdk" >"tree/$1/$1.vmx"
}

# datastore VERSION [IMAGE...]: writes tree/ to ds.img, and to further extents.
datastore() { "$make_datastore" "$1" 4 tree ds.img "${@:2}" >places; }

# change NAME PART OFFSET BYTES: overwrites a part of a file in ds.img.
change() {
    local -A columns=([lock]=2 [metadata]=3 [addresses]=4 [pointers]=5 [data]=6)
    local at
    at=$(awk -F '\t' -v name="$1" -v n="${columns[$2]}" '$1 == name { print $n }' places)
    printf '%b' "$4" | put ds.img $((at + $3))
}

# arrived NAME [RAW]: the guest has its data.  Then removes it.
arrived() {
    local raw=${2:-tree/$1/$1-flat.vmdk} disk=$vms/$1/disk0.img
    [[ $(stat -c %s "$raw") == "$(stat -c %s "$disk")" ]] || fail "$1 has the wrong size"
    qemu-img compare -q -f raw -F raw "$raw" "$disk" || fail "$1 has wrong data"
    rm -r "${vms:?}/$1"
}

# Each case begins in an empty folder.
# imports FILTER ARGUMENT...: the import succeeds, and FILTER is true of its guest.
imports() {
    expect 0 "" a import "${@:2}" --json
    jq -e ".guests[0] | $1" "$dir/last.out" >/dev/null || fail "${*:2}: not $1"
}

before_case() { mkdir "$dir/source/$1" && cd "$dir/source/$1" || exit; }
