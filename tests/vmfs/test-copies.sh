#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# cp within a volume makes a clone; fsck turns partial copy-on-write on for an older volume.
# shellcheck disable=SC2317 # try calls the functions
: "${builddir:?}"

free_mib() { sync -f "$work/a" && df -m --output=avail "$work/a" | tail -n 1; }

# image FILE: 48 MiB of data in two ranges, one of them not aligned to clusters.
image() {
    head -c 32M /dev/urandom | dd of="$1" bs=1M iflag=fullblock status=none
    head -c 16M /dev/urandom |
        dd of="$1" bs=1M seek=41947136 oflag=seek_bytes iflag=fullblock status=none
    echo end >>"$1"
}

# For a file with holes, cp 9.1 calls copy_file_range only with --sparse=never; 9.7 only without.
cp_sparse() {
    if [[ $(cp --version) == *'coreutils) 9.1'$'\n'* ]]; then
        cp --sparse=never "$@"
    else
        cp "$@"
    fi
}

cp_makes_a_clone() {
    local before
    up a
    up b
    image "$work/image"
    cp "$work/image" "$work/a/one"
    before=$(free_mib)
    cp_sparse "$work/a/one" "$work/a/two"
    # cp 9.1 writes the hole of 8 MiB as zeros.  The host also takes 5 MiB for future inodes, in the
    # background and at any time after its first file.
    (($(du -m "$work/a/two" | cut -f 1) <= 9))
    (($(free_mib) >= before - 9 - 5))
    dd if=/dev/zero of="$work/a/one" bs=1M count=4 conv=notrunc status=none
    rm "$work/a/one"
    cmp "$work/image" "$work/b/two"
    cp --reflink=never "$work/a/two" "$work/a/three"
    (($(free_mib) < before - 40))
    umount "$work/a" "$work/b"
    "$builddir/fsck.botella" "$lun"
}

incompat() { od -An -tu8 -j $((1048576 + 224)) -N 8 "$lun"; }

fsck_enables_partial_cow() {
    "$builddir/mkfs.botella" -qf --slots 2 --profile fast --disable partial-cow "$lun"
    up a
    image "$work/a/one"
    fails "$builddir/fsck.botella" -p --enable partial-cow "$lun"
    umount "$work/a"
    fails "$builddir/fsck.botella" --enable partial-cow "$lun"
    fails "$builddir/fsck.botella" -p --enable other "$lun"
    (($(incompat) == 16))
    "$builddir/fsck.botella" -p --enable partial-cow "$lun"
    (($(incompat) == 48))
    up a
    cp "$work/a/one" "$work/image"
    cp_sparse "$work/a/one" "$work/a/two"
    for file in "$work/image" "$work/a/two"; do
        dd if=/dev/zero of="$file" bs=4k seek=3 count=1 conv=notrunc status=none
    done
    umount "$work/a"
    "$builddir/fsck.botella" -p --enable wide-epochs "$lun"
    (($(incompat) == 112))
    "$builddir/fsck.botella" -p --enable fast-cow "$lun"
    (($(incompat) == 240))
    "$builddir/fsck.botella" "$lun"
    up b
    cmp "$work/image" "$work/b/two"
}

all_tests() {
    try cp_makes_a_clone
    try fsck_enables_partial_cow
}

# shellcheck source=tests/vmfs/mounts.sh
. "${srcdir:?}/tests/vmfs/mounts.sh"
