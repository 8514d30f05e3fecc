#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# Space goes back to where it came from: what is punched out of a file on a mounted volume, what QEMU discards for a guest, and deleted
# files make the file below the LUN smaller.  The LUN is a file, or with the argument "lio" one of the Linux target.  Prints TAP.
set -euo pipefail
: "${builddir:=.}"
. "$(dirname "$0")/../lun/targets.sh"
[[ $(id -u) == 0 ]] || skip "only root can mount"
[[ -c /dev/fuse ]] && : <>/dev/fuse 2>/dev/null || skip "no /dev/fuse"
need fallocate
if [[ -z ${BOTELLA_TEST_MOUNT-} ]]; then        # mounts of our own: see test-mount.sh
    BOTELLA_TEST_MOUNT=1 exec unshare --mount --propagation private "$0" "$@"
fi
daemon=''

targets_begin
if [[ ${1-} == lio ]]; then
    target_lio 512M
    lun=$source image=$dir/lio.img
else
    lun=$dir/lun image=$dir/lun
    truncate -s 512M "$lun"
fi
mkdir "$dir/mnt" "$dir/run"

end() {
    [[ -z $daemon ]] || kill -9 "$daemon" 2>/dev/null || true
    umount -l "$dir/mnt" 2>/dev/null || true
    targets_end
}
trap end EXIT
failed() { echo "not ok $tests - $*"; tail -n 20 "$dir/mount.log" | sed 's/^/# /'; exit 1; }
good() { echo "ok $tests - $1"; tests=$((tests + 1)); }

# MiB that the file below the LUN takes.
taken() { echo $(($(stat -c '%b * %B' "$image") >> 20)); }
at_most() { (($(taken) <= $1)); }
# gives_back MIB WHAT: from $full on.  A little stays: metadata, parts of granules at the ends.
gives_back() {
    wait_for 60 at_most $((full - $1 + 4)) || failed "$2: $(taken) of $full MiB are still taken, $1 should have come back"
    echo "# $2: from $full to $(taken) MiB"
}

tests=1
echo 1..4
"$builddir/mkfs.botella" -q -L test --slots 4 "$lun" >"$dir/mount.log" 2>&1 || failed mkfs
"$builddir/mount.botella" "$lun" "$dir/mnt" -F -o \
    "host=a,hostid=00000001-0000-4000-8000-000000000000,run-dir=$dir/run,ctl=$dir/run/a.sock" 2>"$dir/mount.log" &
daemon=$!
wait_for 60 mountpoint -q "$dir/mnt" || failed mount
disk=$dir/mnt/vms/web/disk0.img
mkdir -p "$dir/mnt/vms/web"
head -c 64M /dev/urandom >"$dir/data"
dd if="$dir/data" of="$disk" bs=1M oflag=direct conv=fsync status=none || failed "it cannot be written"
full=$(taken)

fallocate --punch-hole --offset 8M --length 24M "$disk" || failed "no hole can be made"
fallocate --punch-hole --offset 8M --length 24M "$dir/data"
gives_back 24 "a hole"
good "a hole in a file is one on the LUN"

# With the block devices of a guest's disk (hypervisor/qemu/qemu.c), but no guest.
if command -v qemu-system-x86_64 >/dev/null; then
    full=$(taken)
    printf '%s\n' 'qemu-io disk "discard 40M 16M"' quit | timeout 60 qemu-system-x86_64 -machine none -nodefaults -display none -monitor stdio \
        -blockdev "driver=file,node-name=file,filename=$disk,aio=io_uring,discard=unmap,cache.direct=on" \
        -blockdev driver=raw,node-name=disk,file=file,discard=unmap,cache.direct=on >"$dir/said" 2>&1 || failed "QEMU: $(cat "$dir/said")"
    fallocate --punch-hole --offset 40M --length 16M "$dir/data"
    gives_back 16 "discarded by QEMU"
    good "what QEMU discards leaves the LUN"
else
    good "what QEMU discards leaves the LUN # SKIP no QEMU"
fi
cmp "$disk" "$dir/data" || failed "something else has gone, too"

full=$(taken)
rm "$disk"
gives_back 24 "deleted"
good "a deleted disk leaves the LUN"

umount "$dir/mnt"
wait "$daemon" || failed "mount.botella did not end well"
daemon=''
"$builddir/fsck.botella" -n "$lun" >"$dir/mount.log" 2>&1 || failed fsck
good "the volume is in order"
