#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What a new botellad does with the guests that it finds, and what it waits for.  Volumes only answer here (fake-volume.c), and QEMUs only
# live.  Needs no root.
set -euo pipefail
# shellcheck source=tests/cli/common.sh
source "$(dirname "$0")/common.sh"
need jq
begin restart
run=$dir/root/run/botella

botella() { "$builddir/cli/botella" "$@" --root "$dir/root"; }
botellad() {
    "$builddir/daemon/botellad" --root "$dir/root" --stderr >>"$dir/botellad.log" 2>&1 &
    running[botellad]=$!
    wait_until botella host ls
}
gone() { ! kill -0 "${running[$1]}"; }
says() { grep -qE -- "$1" <(botella events); }

# volume NAME LOST [GUESTS]: one that is mounted on $dir/vmfs/NAME, with what it says of guests.
volume() {
    local number
    number=$(cksum <<<"$1")
    cat >"$dir/$1.json" <<JSON
{"label":"$1","uuid":"0a0a0a0a-0000-4000-8000-$(printf %012d "${number%% *}")","zone":"","source":"$dir/$1","mount_point":"$dir/vmfs/$1",
 "read_only":false,"pid":1,"lease_ms":3000,"suspect_ms":1000,"space":null,"lost":$2,"slots":[],
 "now_ns":1,"size_bytes":1,"lockop":"caw","fence":"pr","beat_interval_ms":250,"supervisor":null,"net_lease":null,"rejoin":null}
JSON
    echo "${3:-[]}" >"$dir/$1.guests"
    "$builddir/tests/cli/fake-volume" "$run/volume-$1.sock" "$dir/$1.json" "$dir/$1.guests" <&"$silence" >"$dir/$1.calls" &
    running[$1]=$!
    wait_until test -S "$run/volume-$1.sock"
}

# left NAME STATE VOLUME: an earlier botellad has left that guest, with its QEMU.
left() {
    sleep 1000 &
    running[$1]=$!
    leave_guest "$run" "$1" "$dir/vmfs/$3" "$2" running
}

mkfifo "$dir/silence"
exec {silence}<>"$dir/silence"
botella init bottle --name alpha --address 127.0.86.1 --listen 127.0.86.1 --port "$port" >/dev/null
mkdir -p "$run"

echo "# a guest on its way here is known before its volume is, also when another volume answers first"
volume fast null
left web incoming slow
botellad
wait_until says "volume fast is mounted"
[[ $(botella status --json | jq -r '.migrations[].guest') == web ]] || fail "botellad does not know what comes"
kill_hard web

echo "# this host has lost the only volume while there was no botellad: its guests are ended"
kill_hard botellad
kill_hard fast
left web running slow
volume slow '{"why":"the array has shut this host out"}'
botellad
wait_until gone web
says "this host has lost it, its guests are stopped \(1\)" || fail "nobody is told"

echo "# records that this host holds though it knows nothing of the guests: an earlier botellad ended while it started or ended them"
kill_hard slow
guest() {
    mkdir -p "$dir/vmfs/fast/vms/$1"
    printf '%s\n' "version = 1" "name = $1" "uuid = 6f2a3b1c-0d4e-4f5a-8b9c-1d2e3f40516$3" "memory = 64M" >"$dir/vmfs/fast/vms/$1/guest.conf"
    echo "{\"name\":\"$1\",\"wanted\":\"$2\",\"mine\":true,\"held\":true,\"phase\":\"held\",\"owner\":{\"slot\":0,\"alive\":true},\"other\":null}"
}
back=$(guest back stopped 4)                     # mount.botella holds that one for itself: it rolls the guest back
volume fast null "[$(guest begun running 1),$(guest over stopped 2),${back/\"held\":true/\"held\":true,\"changing\":true}]"
wait_until says "guest begun was down .*: not started on alpha: its run record"
wait_until grep -q '^guest.release {"name":"over"}' "$dir/fast.calls"
wait_until grep -q '^guest.release {"name":"begun"}' "$dir/fast.calls"       # it could not be started here: others may
! grep '"name":"back"' "$dir/fast.calls" || fail "the record of a guest that is rolled back was touched"

echo "# a host in maintenance starts none of those either: others may"
botella host maintenance alpha on
kill_hard fast
volume fast null "[$(guest stays running 5)]"
wait_until grep -q '^guest.release {"name":"stays"}' "$dir/fast.calls"
! says "guest stays" || fail "the host tried to start a guest"
botella host maintenance alpha off

echo "# a guest was being moved away when botellad and its QEMU died: its record is taken back, and it starts anew"
kill_hard botellad
kill_hard fast
left moved migrating fast
kill_hard moved
mkdir "$run/guests/moved/state.json.new"        # no QEMU is to start here
volume fast null "[$(guest moved running 3)]"
botellad
wait_until grep -q '^guest.take_back {"name":"moved"}' "$dir/fast.calls"
wait_until says "guest moved: its QEMU died .*; restarting it"

echo "# a migration is cancelled before anybody knows how far it was, and then the volume is lost: who has cancelled it is told"
kill_hard botellad
kill_hard fast
left late migrating fast                        # its QEMU does not talk
volume fast null
botellad
sees_volume() { [[ $(botella status --json | jq -r '.volumes[].label') == fast ]]; }
wait_until sees_volume
cancel='"call":"guest.migrate","args":{"guest":"late","cancel":true}}'
perl -MIO::Socket::UNIX -e '$| = 1; my $s = IO::Socket::UNIX->new(shift) or die $!; print $s "$_\n" for @ARGV; print while <$s>' \
    "$run/botellad.sock" "{\"id\":1,$cancel" "{\"id\":2,$cancel" >"$dir/answers" &
running[cancel]=$!
wait_until grep '"id": *2' "$dir/answers"        # the second one is refused, as the first one waits
kill_hard fast
wait_until grep '"id": *1.*it is stopped here' "$dir/answers"
echo "ok"
