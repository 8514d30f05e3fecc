#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# What a person asks of a guest on one host, and what is answered: a real QEMU, with nothing on its disk.
set -euo pipefail
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "$0")/mounts.sh"
need jq ip qemu-system-x86_64
own_network
begin guest
chmod 755 "$dir"                                # QEMU is not root
mkdir "$dir/a"
export BOTELLA_ROOT=$dir/a
a() { "$builddir/cli/botella" "$@"; }

a init bottle --name alpha --address 127.0.0.1 --listen 127.0.0.1 >/dev/null
"$builddir/daemon/botellad" --stderr 2>"$dir/a.log" &
running[a]=$!
wait_until a status
BOTELLA_ROOT=$dir/b "$builddir/cli/botella" join "$(a join --token 2>/dev/null)" --name beta --address 127.0.0.2 >/dev/null
truncate -s 1G "$dir/lun"
mkdir "$dir/volume"
"$builddir/mkfs.botella" -q -L here "$dir/lun"
mount_it() {
    "$builddir/mount.botella" "$dir/lun" "$dir/volume" -o \
        "host=alpha,hostid=$(sed -n 's/^uuid = //p' "$(find "$dir/a" -name botella.conf)"),run-dir=$dir/a/run/botella"
}
mount_it
wait_until a list

echo "# making one"
expect 2 "cannot be a guest's name" a create "my web" memory=64M
expect 2 "memory is missing" a create web
expect 0 "web: created on" a create web memory=64M migrate=off shutdown.timeout=1s --disk 64M
expect 0 "web: running" a start web
expect 3 "is held by host alpha" a start web

echo "# pausing"
expect 0 "web: paused" a pause web
expect 0 "web: running" a resume web

echo "# moving: a dry run refuses what the move would"
expect 1 "there is no host nix" a migrate web nix --dry-run
expect 3 "is on alpha already" a migrate web alpha --dry-run
expect 3 "migrate = off in its guest.conf" a migrate web beta --dry-run
expect 1 "did not power off in time" a shutdown web
expect 0 "web: stopped" a shutdown web --force
expect 0 "" a set web migrate=
expect 0 "web: running" a start web
expect 1 "host beta cannot be reached" a migrate web beta --dry-run     # it runs no botellad

echo "# another mount.botella goes on below it"
expect 0 "a new mount.botella took over" a volume restart here
expect 0 "web: running" a reset web

echo "# a QEMU that dies again and again"
process() { a show web --json | jq -e .process.pid; }
is_listed() { grep -q "^web  *$1" <(a list); }
for death in 1 2 3 4; do
    old=$(process)
    kill -9 "$old"
    is_over() { [[ $(process) != "$old" ]]; }
    wait_until is_over
    ((death == 4)) || wait_until is_listed running
done
wait_until is_listed crashed
expect 0 "guest web is down, as its QEMU crashed repeatedly" a status
expect 0 "web: running" a start web
a status >"$dir/last.out"
! grep -q "is down" "$dir/last.out" || fail "an alarm that does not end"
expect 0 "web: stopped" a stop web

echo "# what is done stays done: the volume's daemon is killed as soon as that is said, and who would start the next one"
# outlives COMMAND ...
outlives() {
    local daemons
    daemons=$(a volume show here --json | jq '.supervisor, .pid')
    expect 0 "" "$@"
    # shellcheck disable=SC2086
    kill -9 $daemons
    umount -l "$dir/volume"
    mount_it
    wait_until a list
}
outlives a set web memory=65M
grep -qx "memory = 65M" "$dir/volume/vms/web/guest.conf" || fail "it has the memory that it had"
outlives a create new memory=64M --disk 1M
[[ $(stat -c %s "$dir/volume/vms/new/disk0.img") == 1048576 && -s $dir/volume/vms/new/guest.conf ]] || fail "the new guest is gone"
outlives a delete new --yes
[[ ! -e $dir/volume/vms/new ]] || fail "the guest that was deleted is there again"

pid=$(a volume show here --json | jq .pid)
umount "$dir/volume"
wait_until eval "! kill -0 $pid"
"$builddir/fsck.botella" "$dir/lun" >"$dir/fsck.log" || fail "fsck: $(cat "$dir/fsck.log")"
echo "ok"
