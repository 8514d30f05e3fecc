#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A volume that is mounted with -o rejoin: botellad mounts it again when its daemon has died, or has lost it; it goes on trying
# while the LUN is away; one that somebody has unmounted stays so.
set -euo pipefail
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "$0")/mounts.sh"
need jq
own_network
begin rejoin
root=$dir/root lun=$dir/lun volume=$dir/volume
at_end() {
    # shellcheck disable=SC2046
    kill -9 $(both 2>/dev/null) 2>/dev/null
    umount -l /usr/sbin 2>/dev/null
}

status() { "$builddir/cli/botella" volume ls --json --root "$root"; }
events() { jq -r "select(.event == \"$1\") | .text" "$root/var/lib/botella/events.jsonl"; }
count() { events "$1" | wc -l; }
has() { (($(count "$1") >= $2)); }
# The one that would start another daemon, and the daemon.
both() { "$builddir/cli/botella" volume show here --json --root "$root" | jq -r '.supervisor, .pid'; }
daemon() { "$builddir/cli/botella" volume show here --json --root "$root" 2>/dev/null | jq -r .pid; }
is_mounted() { mountpoint -q "$volume" && [[ $(cat "$volume/file") == "$1" ]]; }

# mount(8) looks for its helper in /sbin only.
mkdir -p "$dir/upper" "$dir/work" "$volume" "$root"
mount -t overlay -o "lowerdir=/usr/sbin,upperdir=$dir/upper,workdir=$dir/work" overlay /usr/sbin 2>/dev/null || skip "no overlay mounts"
ln -sf "$builddir/mount.botella" /usr/sbin/mount.botella

"$builddir/cli/botella" init bottle --root "$root" --name alpha --address 127.0.83.1 --listen 127.0.83.1 --port "$port" --profile fast \
    --zone here >/dev/null
botellad() {
    "$builddir/daemon/botellad" --root "$root" --stderr >>"$dir/botellad.log" 2>&1 &
    running[agent]=$!
    wait_until test -S "$root/run/botella/botellad.sock"
}
botellad
truncate -s 512M "$lun"
"$builddir/mkfs.botella" -q -L here --zone here --profile fast "$lun"
mount -t botella -o rejoin,suspend=off \
    -o "host=alpha,hostid=$(sed -n 's/^uuid = //p' "$root/etc/botella/botella.conf"),zone=here,run-dir=$root/run/botella" \
    "$lun" "$volume"
echo one >"$volume/file"
sync "$volume/file" "$volume"
wait_until has volume.mounted 1

echo "# its daemon is killed, and who watches over it"
first=$(daemon)
# shellcheck disable=SC2046
kill -KILL $(both)
wait_until has volume.rejoined 1
wait_until is_mounted one
wait_until has volume.mounted 2
[[ $(daemon) != "$first" ]] || fail "the same daemon"
grep -q . <(events volume.gone) || fail "nobody said that it was gone"

echo "# its daemon stands still for longer than its lease"
echo two >"$volume/file"
sync "$volume/file" "$volume"
kill -STOP "$(daemon)"
sleep 8
kill -CONT "$(daemon)" 2>/dev/null || kill -CONT "$(pgrep -f "mount.botella $lun")"
wait_until has volume.lost 1
events volume.lost | tail -n 1
wait_until has volume.rejoined 2
wait_until is_mounted two

echo "# the same while there is no botellad, and a guest's QEMU is at it: the next botellad ends that"
wait_until has volume.mounted 3
kill_hard agent
sleep 1000 <"$volume/file" &
running[web]=$!
leave_guest "$root/run/botella" web "$volume" running stopped
kill -STOP "$(daemon)"
sleep 8
kill -CONT "$(daemon)" 2>/dev/null || kill -CONT "$(pgrep -f "mount.botella $lun")"
is_lost() { [[ $("$builddir/cli/botella" volume show here --json --root "$root" | jq .lost) != null ]]; }
wait_until is_lost
botellad
wait_until has volume.rejoined 3
wait_until is_mounted two
! kill -0 "${running[web]}" 2>/dev/null || fail "the guest's QEMU goes on"

echo "# the LUN is away when it is killed: it comes back with it"
wait_until has volume.mounted 4
mv "$lun" "$lun.away"
# shellcheck disable=SC2046
kill -KILL $(both)
wait_until has volume.rejoin_failed 1
grep -q "; retrying" <(events volume.rejoin_failed) || fail "the failure is not told"
events volume.rejoin_failed | tail -n 1
! mountpoint -q "$volume" || fail "mounted without its LUN"
mv "$lun.away" "$lun"
wait_until has volume.rejoined 4
wait_until is_mounted two

echo "# unmounted by somebody: it stays so"
wait_until has volume.mounted 5
gone=$(count volume.gone)
umount "$volume"
wait_until has volume.gone $((gone + 1))
sleep 3
! mountpoint -q "$volume" || fail "it was mounted again"
has volume.rejoined 4 && ! has volume.rejoined 5 || fail "it was mounted again"
"$builddir/fsck.botella" "$lun" >/dev/null || fail "fsck.botella"
echo "ok"
