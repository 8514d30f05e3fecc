#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# `botella snapshot`, `rollback` and `clone` on two hosts with one volume: asked on one, done by the one that has the guest.
set -euo pipefail
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "$0")/mounts.sh"
need jq socat qemu-system-x86_64
own_network
begin snapshot

a() { "$builddir/cli/botella" "$@" --root "$dir/a"; }
b() { "$builddir/cli/botella" "$@" --root "$dir/b"; }

# Host $2, below $dir/$1, gets its botellad, and mounts the volume.
host_begins() {
    local root=$dir/$1
    "$builddir/daemon/botellad" --root "$root" --stderr >"$dir/$1.log" 2>&1 &
    running[$1]=$!
    wait_until test -S "$root/run/botella/botellad.sock"
    mkdir -p "$root/volume"
    "$builddir/mount.botella" "$dir/lun" "$root/volume" -F \
        -o "host=$2,hostid=$(sed -n 's/^uuid = //p' "$root/etc/botella/botella.conf"),zone=here,run-dir=$root/run/botella" 2>"$dir/mount-$1.log" &
    running[mount-$1]=$!
    wait_until mountpoint -q "$root/volume"
}
# Asks the volume's daemon of host $1 about the guest's run record.
record() {
    echo "{\"id\":1,\"call\":\"$2\",\"args\":$3}" |
        timeout 30 socat -t 30 - "UNIX:$dir/$1/run/botella/volume-here.sock" >"$dir/last.out"
    grep -q '"result"' "$dir/last.out" || fail "$2"
}
byte() { head -c 1 "$1"; }
put() { printf '%s' "$2" | dd of="$1" conv=notrunc,fsync status=none; }

a init bottle --name alpha --address 127.0.84.1 --listen 127.0.84.1 --port "$port" --profile fast --zone here >/dev/null
truncate -s 1G "$dir/lun"
"$builddir/mkfs.botella" -q -L here --zone here --profile fast "$dir/lun"
host_begins a alpha
b join "$(a join --token --zone here 2>/dev/null)" --name beta --address 127.0.84.2 --listen 127.0.84.2 >/dev/null
host_begins b beta
both_up() { grep -q beta <(a volume show here) && grep -q '^Channel: *up' <(b host show alpha) && b list; }
wait_until both_up

echo "# a guest that runs nowhere"
wait_until a create web memory=64M nic.0.network=lan nic.0.mac=52:54:00:00:00:01 --disk 64M
disk=vms/web/disk0.img
put "$dir/a/volume/$disk" 1
expect 0 "web: snapshot monday of 1 files" a snapshot create web monday
expect 1 "has a snapshot monday already" a snapshot create web monday
expect 2 "letters, digits" a snapshot create web a/b
expect 1 "there is no guest nobody" a snapshot create nobody
expect 1 "web has no snapshot friday; it has monday" a snapshot delete web friday
put "$dir/b/volume/$disk" 2
expect 0 "web: snapshot 20" b snapshot create web
expect 0 "monday" b snapshot ls web
[[ $(a snapshot ls web --json | jq -r '.[0].snapshot, length' | xargs) == "monday 2" ]] || fail "a list of two"
expect 0 "64.0 KiB have changed" a snapshot diff web monday
[[ $(a snapshot diff web monday --json | jq -c '.files[0].ranges') == "[[0,65536]]" ]] || fail "the range that has changed"

expect 2 "snapshot monday is not newer than 20" a snapshot diff web "$(a snapshot ls web --json | jq -r '.[1].snapshot')" monday

echo "# a single file"
file=$dir/a/volume/template.img
printf one >"$file"
expect 0 "template.img: snapshot first of 1 files" a snapshot create "$file" first
expect 1 "has a snapshot first already" a snapshot create "$file" first
expect 0 "first" b snapshot ls "$dir/b/volume/template.img"
put "$file" two
expect 0 "3 B have changed" a snapshot diff "$file" first
expect 0 "cloned from" a clone "$file" "$dir/a/volume/now.img"
expect 0 "cloned from" a clone "$file" "$dir/a/volume/then.img" --snapshot first
[[ $(<"$dir/b/volume/now.img")$(<"$dir/b/volume/then.img") == twoone ]] || fail "what the clones of a file have"
expect 1 "now.img already exists" a clone "$file" "$dir/a/volume/now.img"
expect 1 "is not on volume here" a clone "$file" "$dir/now.img"
expect 1 "is on no volume" a snapshot ls "$dir/lun"
expect 1 "has no snapshot second" a rollback "$file" second --dry-run
expect 0 "it is what it was in snapshot first" a rollback "$file" first --yes
[[ $(<"$file") == one ]] || fail "what the file has"
expect 0 "snapshot first deleted" a snapshot delete "$file" first
[[ $(a snapshot ls "$file" --json | jq length) == 0 ]] || fail "a snapshot is left"

echo "# one that runs on alpha, asked for on beta"
a failover disarm >/dev/null        # else botellad frees the record of a guest that does not really run
uuid=$(sed -n 's/^uuid = //p' "$dir/a/volume/vms/web/guest.conf")
record a guest.prepare "{\"name\":\"web\",\"uuid\":\"$uuid\",\"disks\":[\"disk0.img\"]}"
record a guest.take '{"name":"web"}'
expect 0 "web: snapshot tuesday of 1 files" b snapshot create web tuesday
expect 0 "guest web: snapshot taken: tuesday" a events
put "$dir/a/volume/$disk" 3
expect 3 "runs on host alpha: shut it down first" b rollback web monday --yes
expect 3 "runs on host alpha: shut it down first" a rollback web monday --yes
expect 3 "not confirmed" a rollback web monday
expect 0 "copy: cloned from web on here" b clone web copy
expect 0 "old: cloned from web on here" b clone web old --snapshot monday
expect 1 "there is a guest copy on volume here already" b clone web copy
expect 1 "web has no snapshot none" b clone web new --snapshot none
[[ $(byte "$dir/b/volume/vms/copy/disk0.img")$(byte "$dir/b/volume/vms/old/disk0.img") == 31 ]] || fail "what the clones have"
expect 0 "copy" b list
ip link add lan type bridge || skip "no bridges"
expect 0 "good" b check copy
grep -q "^uuid = $uuid" "$dir/b/volume/vms/copy/guest.conf" && fail "a clone with the same UUID"
grep -q "52:54" "$dir/b/volume/vms/copy/guest.conf" && fail "a clone with the same MAC address"
expect 0 "snapshot tuesday deleted" b snapshot delete web tuesday
record a guest.release '{"name":"web"}'

echo "# back"
expect 0 "would be what they were in snapshot monday" b rollback web monday --dry-run
expect 0 "are what they were in snapshot monday" b rollback web monday --yes
[[ $(byte "$dir/a/volume/$disk") == 1 ]] || fail "what the disk has"
expect 0 "" a delete web --yes
expect 0 "" a delete copy --yes
[[ $(byte "$dir/b/volume/vms/old/disk0.img") == 1 ]] || fail "a clone without its origin"
wait_until umount "$dir/b/volume"   # after a delete, botellad reads the recycle bin
wait_until umount "$dir/a/volume"
wait "${running[mount-a]}" "${running[mount-b]}"
"$builddir/fsck.botella" "$dir/lun"
