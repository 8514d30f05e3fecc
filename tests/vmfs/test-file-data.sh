#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The checks of test-posix.sh in which acknowledged data is at stake, for the quick tier.
# shellcheck disable=SC2317 # try calls the functions
: "${builddir:?}"

check() {
    up a
    chmod 1777 "$work/a"
    "$builddir/tests/vmfs/posix" "$work/a" "$1" | tee "$work/checks"
    grep -q '^ok ' "$work/checks"
    umount "$work/a"
    "$builddir/fsck.botella" "$lun"
}

a_file_mapped_on_two_hosts_in_turn() {
    up a
    up b
    "$builddir/tests/vmfs/posix" "$work/a" --maps-between "$work/b"
}

all_tests() {
    try check maps
    try a_file_mapped_on_two_hosts_in_turn
    try check "the largest file"
}

# shellcheck source=tests/vmfs/mounts.sh
source "$(dirname "$0")/mounts.sh"
