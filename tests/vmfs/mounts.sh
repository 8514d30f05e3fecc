# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2317 # the tests call the functions
# For tests that use mount(8) and umount(8) with the helpers as installed, in a private mount
# namespace. Hosts a and b share a LUN in a file. A test defines all_tests, which calls try, and
# sources this file last. Prints TAP.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -uo pipefail
: "${srcdir:?}" "${builddir:?}"

skip() {
    echo "SKIP: $1"
    exit 77
}

[[ $(id -u) == 0 ]] || skip "only root can mount"
{ [[ -c /dev/fuse ]] && : <>/dev/fuse; } 2>/dev/null || skip "no /dev/fuse"
if [[ -z ${BOTELLA_TEST_MOUNT-} ]]; then
    BOTELLA_TEST_MOUNT=1 exec unshare --mount --propagation private "$0"
fi

work=$(mktemp -d "${TMPDIR:-/tmp}/botella-mounts.XXXXXX")
lun=$work/lun
tests=0 failed=0
mkdir "$work"/{a,b,run,upper,overlay}

# daemon HOST, keeper HOST: their process IDs.
daemon() { pgrep -f "mount.botella (--resume=[0-9,]* )?$lun $work/$1 "; }
keeper() { pgrep -f "^botella-keeper $work/$1( |\$)"; }

kill_host() {
    local pids
    mapfile -t pids < <(keeper "$1" || true; daemon "$1" || true)
    ((${#pids[@]} == 0)) || kill -9 "${pids[@]}" 2>/dev/null || true
}

remove_mounts() {
    local host
    for host in a b; do
        kill_host "$host"
        while umount -icl "$work/$host" 2>/dev/null; do :; done
    done
}

cleanup() {
    remove_mounts
    umount -l /usr/sbin 2>/dev/null
    rm -rf "$work"
}
trap cleanup EXIT

mount -t overlay -o "lowerdir=/usr/sbin,upperdir=$work/upper,workdir=$work/overlay" \
    overlay /usr/sbin 2>/dev/null || skip "no overlay mounts"
"$srcdir/vmfs/mount/link-helpers.sh" "$builddir" /usr/sbin || exit 1

# up HOST [OPTIONS]
up() {
    local id=0000000$1-0000-4000-8000-000000000000
    mount -t botella "$lun" "$work/$1" \
        -o "host=$1,hostid=$id,run-dir=$work/run,ctl=$work/run/$1.sock${2:+,$2}"
}

# Succeeds if the command fails; set -e ignores "! command".
fails() {
    if "$@"; then
        echo "should have failed: $*"
        return 1
    fi
}

# wait_for COMMAND...: up to 20 seconds.
wait_for() {
    local until=$((SECONDS + 20))
    until "$@"; do
        ((SECONDS < until)) || { echo "timed out: $*"; return 1; }
        sleep 0.02
    done
}

# try FUNCTION [ARGUMENT...]: runs it as a test, on a new volume.
try() {
    local status
    tests=$((tests + 1))
    rm -f "$lun"*
    truncate -s 1G "$lun"
    "$builddir/mkfs.botella" -q -L test --slots 2 --profile fast "$lun" || exit 1
    (set -e; "$@") >"$work/out" 2>&1 # not as a condition, which would disable set -e
    status=$?
    if ((status == 0)); then
        echo "ok $tests - ${*//_/ }"
    else
        sed 's/^/# /' "$work/out"
        echo "not ok $tests - ${*//_/ }"
        failed=1
    fi
    remove_mounts
}

all_tests
echo "1..$tests"
exit $failed
