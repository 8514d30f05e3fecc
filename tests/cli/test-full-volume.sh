#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A guest writes to its thin disk until the volume is full: it pauses, people are told why, and it goes on by itself when something was
# deleted, which a full volume allows.  Nothing that it has written is lost.
set -euo pipefail
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "$0")/mounts.sh"
need jq busybox cpio qemu-system-x86_64
own_network
begin full
mkdir "$dir/root"
chmod 755 "$dir" "$dir/root"    # QEMU runs as another user
source=$(cd "$(dirname "$0")/../.." && pwd)
root=$dir/root volume=$dir/volume
at_end() { botella stop web >/dev/null 2>&1; }

botella() { "$builddir/cli/botella" "$@" --root "$root"; }
says() { botella "$1" >"$dir/last.out" && grep -q -- "$2" "$dir/last.out"; }
is() { [[ $(botella show web --json | jq -r '.state + " " + (.paused_by | join(" "))') == "$1" ]]; }

mkdir -p "$dir/guest" "$volume"
sh "$source/tests/hypervisor/make-guest.sh" "$dir/guest" || skip "no kernel for a guest"
botella init bottle --name alpha --address 127.0.85.1 --listen 127.0.85.1 --profile fast --zone here >/dev/null
"$builddir/daemon/botellad" --root "$root" --stderr >"$dir/botellad.log" 2>&1 &
running[agent]=$!
wait_until test -S "$root/run/botella/botellad.sock"
truncate -s 256M "$dir/lun"
"$builddir/mkfs.botella" -q -L here --zone here --profile fast "$dir/lun"
"$builddir/mount.botella" "$dir/lun" "$volume" -F \
    -o "host=alpha,hostid=$(sed -n 's/^uuid = //p' "$root/etc/botella/botella.conf"),zone=here,run-dir=$root/run/botella" 2>"$dir/mount.log" &
running[mount]=$!
wait_until says events volume.mounted

echo "# the volume becomes full while a guest runs"
wait_until botella create web memory=192M boot.kernel=vmlinuz boot.initrd=initrd.gz \
    "boot.append=console=ttyS0 quiet no_timer_check panic=-1" --disk 64M
cp "$dir/guest/vmlinuz" "$dir/guest/initrd.gz" "$volume/vms/web/"
# The guest writes "beat N" to block N of its disk, and so needs a new cluster after 128 of them.
block() { dd if="$volume/vms/web/disk0.img" bs=512 skip="$1" count=1 status=none | tr -d '\0\n'; }
has_written() { [[ $(block "$1") == "beat $1" ]]; }
botella start web >"$dir/last.out"
wait_until has_written 1
! dd if=/dev/zero of="$volume/filler" bs=1M status=none 2>"$dir/last.out" || fail "it does not become full"
grep -q "No space left" "$dir/last.out" || fail "another error"
! dd if=/dev/zero of="$volume/filler.more" bs=4k status=none 2>"$dir/last.out" || fail "it is not full"
wait_until says events "volume here is [0-9]* % full"
says status "guests pause when it is full" || fail "no alarm"

echo "# it pauses"
wait_until is "paused no-space"
says events "guest web: paused: its volume is full" || fail "nobody said why"
says status "guest web is paused: its volume is full" || fail "no alarm for the guest"

echo "# something is deleted: it goes on by itself"
rm "$volume/filler" "$volume/filler.more" || fail "nothing can be deleted"
wait_until is "running "
wait_until has_written 150
! says status "guest web is paused" || fail "an alarm that does not end"
for n in 0 64 127 128 129; do has_written "$n" || fail "block $n has \"$(block "$n")\""; done
botella stop web >/dev/null
umount "$volume"
wait "${running[mount]}"
"$builddir/fsck.botella" -n "$dir/lun" >"$dir/last.out" || fail "fsck.botella"
echo ok
