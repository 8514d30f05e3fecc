#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# An array with two portals: a volume is found by its label, over both.  Then the array makes a copy of its unit while a host writes to it; that
# copy becomes a volume of its own on the same target, and the host notices nothing.
set -euo pipefail
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "$0")/mounts.sh"
source "$(dirname "$0")/../lun/targets.sh"

volume() { "$builddir/cli/botella" volume "$@"; }

targets_begin
end() {
    (($? == 0)) || cat "$dir"/last.*
    umount -l "$dir/mnt" "$dir/copy" 2>/dev/null || true
    targets_end
}
trap end EXIT
target_lio 512M 512M
export BOTELLA_ROOT=$dir/root
portals=${source#iscsi://} portals=${portals%%/*}
mkdir -p "$dir"/{mnt,copy} "$dir/root/run/botella"
"$builddir/cli/botella" init bottle --name a --address 127.0.83.1 --listen 127.0.83.1 >/dev/null
"$builddir/mkfs.botella" -q -L far --profile safe "$source"

expect 32 "no volume label:far is on the block devices of this host" "$builddir/mount.botella" label:far "$dir/mnt"
echo "scan = $portals, 127.0.0.1:1" >>"$dir/root/etc/botella/botella.conf"
expect 0 "far " volume scan
(($(grep -c "^far " "$dir/last.out") == 2)) || fail "it is not found over both portals"
sed -i "s/^scan = /&${portals%%,*}, /" "$dir/root/etc/botella/botella.conf"     # one of them twice
expect 0 "LABEL=far" volume id LABEL=far
expect 0 "" "$builddir/mount.botella" label:far "$dir/mnt"
expect 0 "Source:     iscsi://" volume show far
for portal in ${portals//,/ }; do grep -q "^Source:.*$portal" "$dir/last.out" || fail "not over portal $portal"; done

write() { dd if=/dev/urandom of="$dir/mnt/$1" bs=64k count=16 conv=fsync status=none || fail "the host cannot write any more"; }
unmount() {
    local pid
    pid=$(volume show "$1" --json | jq .pid)
    umount "$2"
    wait_for 60 eval "! kill -0 $pid 2>/dev/null"
}
write before
kill -STOP "$lio_pid"
dd if="$dir/lio.img" of="$dir/lio1.img" bs=1M conv=notrunc,sparse status=none
kill -CONT "$lio_pid"
write after
expect 0 "COPY of another LUN" volume scan
expect 0 "mounted beside the original" volume resign LABEL=far --label near --yes
write later
expect 0 "active" volume show far
! grep -q "LOST" "$dir/last.out" || fail "the host has lost the original"
expect 0 "" "$builddir/mount.botella" label:near "$dir/copy"
cmp "$dir/mnt/before" "$dir/copy/before" || fail "what was written before the copy is not in it"
[[ ! -e $dir/copy/after ]] || fail "it is no copy"
echo near >"$dir/copy/near"
write last
unmount near "$dir/copy"
unmount far "$dir/mnt"
expect 0 "clean: 0 errors" "$builddir/fsck.botella" LABEL=far
expect 0 "clean: 0 errors" "$builddir/fsck.botella" LABEL=near

echo "# the LUN stays reserved, also after tools of its last host have written to it"
expect 0 "Reserved:   yes" volume reservations "$source"
dd if=/dev/zero of="$dir/lio.img" bs=4k count=1 conv=notrunc,fsync status=none
expect 1 "repaired" "$builddir/fsck.botella" -p "$source"
expect 0 "Reserved:   yes" volume reservations "$source"
expect 0 "fencing by pr" volume probe "$source" --force
expect 0 "Reserved:   yes" volume reservations "$source"

# The probe's key has the initiator name of this mount's heartbeat, but another ISID.
expect 0 "" "$builddir/mount.botella" "$source" "$dir/mnt"
write again
unmount far "$dir/mnt"
expect 0 "Reserved:   yes" volume reservations "$source"
expect 0 "" "$builddir/mkfs.botella" -q --force --no-probe -L next "$source"
expect 0 "Registered: 0 keys" volume reservations "$source"
echo "ok"
