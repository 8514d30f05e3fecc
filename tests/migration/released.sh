# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # tests/cli/common.sh sets builddir
# Builds the last release from git history into BUILDDIR/released, unless BOTELLA_RELEASED_BUILD
# names a build of it.
release=dc0ca66
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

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
        cd "$tree/build" && autoreconf -i .. &&
            ../configure --prefix=/usr --sysconfdir=/etc --localstatedir=/var --runstatedir=/run &&
            make -j "$(nproc)" cli/botella cli/botellad mount.botella mkfs.botella
    ) >"$tree/build.log" 2>&1 || fail "$release does not build: $(tail -n 20 "$tree/build.log")"
    touch "$tree/built-$release"
}

[[ -n ${BOTELLA_RELEASED_BUILD:-} ]] || build_release
