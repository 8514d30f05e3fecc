#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Guests migrate in both directions between this build and the last release, as during an upgrade.
# The release is built from git history into BUILDDIR/released, unless BOTELLA_RELEASED_BUILD names
# a build of it.
set -euo pipefail
# shellcheck source=tests/migration/hosts.sh
source "$(dirname "$0")/hosts.sh"

release=dc0ca66
top=$(cd "$(dirname "$0")/../.." && pwd)

build_release() {
    local tree=$builddir/released
    need git autoreconf make
    git -C "$top" cat-file -e "$release^{commit}" 2>/dev/null || skip "no git history with $release"
    BOTELLA_RELEASED_BUILD=$tree/build
    [[ ! -e $tree/built-$release ]] || return 0
    rm -rf "$tree"
    mkdir -p "$tree/build"
    git -C "$top" archive "$release" | tar -x -C "$tree"
    (
        unset MAKEFLAGS MAKELEVEL srcdir builddir
        cd "$tree/build" && autoreconf -i .. && ../configure CFLAGS=-O0 &&
            make -j "$(nproc)" cli/botella cli/botellad mount.botella mkfs.botella
    ) >"$tree/build.log" 2>&1 || fail "$release does not build: $(tail -n 20 "$tree/build.log")"
    touch "$tree/built-$release"
}

# moves FROM TO GUEST
moves() {
    wait_until on "$1" migrate "$3" "$2" --dry-run
    expect 0 "" on "$1" migrate "$3" "$2" --json
    result '.downtime_ms > 0'
    wait_until runs_on "$2" "$3"
    wait_until test ! -e "$dir/$1/run/botella/guests/$3/state.json"
}

[[ -n ${BOTELLA_RELEASED_BUILD:-} ]] || build_release
build_of[h1]=$BOTELLA_RELEASED_BUILD
make_hosts released 2

echo "a guest that the release has started"
make_guest h1 old
moves h1 h2 old
moves h2 h1 old

echo "a guest that this build has started"
make_guest h2 new
moves h2 h1 new
moves h1 h2 new

echo "an evacuation to the release"
expect 0 "new: migrated from h2 to h1" on h2 evacuate h2
must_run_on h1 new
