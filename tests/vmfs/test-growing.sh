#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A volume on a file that becomes larger while two hosts have it mounted and write, and once more while none has.
set -euo pipefail
: "${builddir:=.}"
skip() { echo "SKIP: $1"; exit 77; }
[[ $(id -u) == 0 ]] || skip "only root can mount"
[[ -c /dev/fuse ]] && : <>/dev/fuse 2>/dev/null || skip "no /dev/fuse"
# As in test-mount.sh: nobody else gets copies of our mounts.
if [[ -z ${BOTELLA_TEST_MOUNT-} ]]; then
    BOTELLA_TEST_MOUNT=1 exec unshare --mount --propagation private "$0" "$@"
fi

work=$(mktemp -d "${TMPDIR:-/tmp}/botella-grow.XXXXXX")
lun=$work/lun writer=
declare -A pid=()
mkdir -p "$work"/{a,b} "$work"/run/botella "$work"/run-b

cleanup() {
    for p in $writer "${pid[@]}"; do kill -9 "$p" 2>/dev/null || true; done
    umount -l "$work/a" "$work/b" 2>/dev/null || true
    rm -rf "$work"
}
trap cleanup EXIT
fail() { echo "FAILED: $*"; tail -n 5 "$work"/log.* "$work"/said 2>/dev/null; exit 1; }

# up HOST NUMBER RUNDIR
up() {
    "$builddir/mount.botella" "$lun" "$work/$1" -F -o "host=$1,zone=red,hostid=0000000$2-0000-4000-8000-000000000000,run-dir=$3" 2>>"$work/log.$1" &
    pid[$1]=$!
    for ((i = 0; i < 600; i++)); do
        mountpoint -q "$work/$1" && return 0
        kill -0 "${pid[$1]}" 2>/dev/null || break
        sleep 0.1
    done
    fail "it does not mount on $1"
}
down() { umount "$work/$1" && wait "${pid[$1]}" || fail "it does not unmount on $1"; unset "pid[$1]"; }

# expect CODE WORDS VERB ...
expect() {
    local code=$1 words=$2 got=0
    shift 2
    "$builddir/cli/botella" volume "$@" --root "$work" >"$work/said" 2>&1 || got=$?
    ((got == code)) || fail "exit code $got instead of $code: $*"
    grep -qF -- "$words" "$work/said" || fail "no \"$words\": $*"
}

# Writes until the file "enough" is there.
write_on() {
    while [[ ! -e $work/enough ]]; do
        dd if=/dev/urandom of="$work/a/load" bs=64k count=32 conv=notrunc,fsync status=none || return 1
    done
}

truncate -s 256M "$lun"
"$builddir/mkfs.botella" --label grown --zone red "$lun" >"$work/said" 2>&1 || fail "mkfs.botella"
up a 1 "$work/run/botella"
up b 2 "$work/run-b"
echo old >"$work/a/old"
write_on &
writer=$!
expect 3 "uses all of it" grow grown
truncate -s 600M "$lun"
expect 0 "would grow from 256.0 MiB to 600.0 MiB" grow grown --dry-run
expect 0 "has grown from 256.0 MiB to 600.0 MiB" grow "$lun"
expect 3 "uses all of it" grow "$lun"
expect 0 "mounted on $work/a" scan "$lun"
mkdir -p "$work/a/vms/web"
dd if=/dev/zero of="$work/a/vms/web/disk0.img" bs=1M count=400 status=none || fail "the new room cannot be used"
touch "$work/enough"
wait "$writer" || fail "a write failed meanwhile"
writer=
sync "$work/a/load"
cmp "$work/a/load" "$work/b/load" || fail "the other host reads something else"
cmp -n $((400 << 20)) /dev/zero "$work/b/vms/web/disk0.img" || fail "the other host cannot read what is in the new room"
truncate -s 2G "$work/a/vms/web/disk0.img"
expect 0 "OVER-COMMITTED by" df grown
down a
expect 3 "run this on a host that has it mounted" grow "$lun"
down b

truncate -s 900M "$lun"
expect 0 "has grown from 600.0 MiB to 900.0 MiB" grow "$lun"
up a 1 "$work/run/botella"
[[ $(cat "$work/a/old") == old ]] || fail "the old file"
dd if=/dev/zero of="$work/a/more" bs=1M count=300 status=none || fail "the room of the second time cannot be used"
down a
"$builddir/fsck.botella" -n "$lun" >"$work/said" 2>&1 || fail "fsck.botella"
echo ok
