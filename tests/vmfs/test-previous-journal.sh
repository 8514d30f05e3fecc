#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host of this release and one of the previous share a volume, and replay each other's journals.
# shellcheck disable=SC2317,SC2154 # try calls the functions; the sourced files set the variables
: "${srcdir:?}" "${builddir:?}"

need() { command -v "$@" >/dev/null || skip "no $*"; }
fail() {
    echo "$*"
    exit 1
}

# up_previous HOST
up_previous() {
    "$release_build/mount.botella" "$lun" "$work/$1" \
        -o "host=$1,hostid=0000000$1-0000-4000-8000-000000000000,run-dir=$work/run" \
        -o "ctl=$work/run/$1.sock"
}

write_files() {
    local name
    for name in one two three; do
        echo "$name" | dd of="$work/$1/$name" conv=fsync status=none
    done
}
has_files() { [[ $(cat "$work/$1"/{one,two,three}) == $'one\ntwo\nthree' ]]; }

power_off() {
    kill_host "$1"
    umount -icl "$work/$1"
}

both_releases_find_it_clean() {
    "$release_build/fsck.botella" -n "$lun"
    "$builddir/fsck.botella" -n "$lun"
}

the_previous_release_recovers_this_one() {
    up a
    up_previous b
    write_files a
    power_off a
    wait_for has_files b
    umount "$work/b"
    both_releases_find_it_clean
}

# Its first commit is before the tail by then, but its anchor still names it.
this_release_recovers_the_previous_one_despite_damage() {
    local journal
    up_previous a
    up b
    write_files a
    journal=$("$builddir/cli/botella" volume debug "$lun" SLOT 0 | sed -n 's/.*journal_offset: //p')
    dd if=/dev/zero of="$lun" bs=512 seek=$((journal / 512 + 8)) count=1 conv=notrunc status=none
    power_off a
    wait_for has_files b
    umount "$work/b"
    both_releases_find_it_clean
}

a_slot_goes_back_and_forth() {
    up a
    umount "$work/a"
    up_previous a
    write_files a
    power_off a
    up a
    has_files a
    echo four | dd of="$work/a/four" conv=fsync status=none
    power_off a
    up_previous a
    grep -x four "$work/a/four"
    umount "$work/a"
    both_releases_find_it_clean
}

on_a_previous_volume() {
    "$release_build/mkfs.botella" -qf -L test --slots 2 --profile fast "$lun"
    "$1"
}

all_tests() {
    # shellcheck source=tests/rig/released.sh
    source "$srcdir/tests/rig/released.sh"
    try on_a_previous_volume the_previous_release_recovers_this_one
    try on_a_previous_volume this_release_recovers_the_previous_one_despite_damage
    try on_a_previous_volume a_slot_goes_back_and_forth
}

# shellcheck source=tests/vmfs/mounts.sh
source "$srcdir/tests/vmfs/mounts.sh"
