#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The time limit of a migration, the warnings of a dry run, and a guest that QEMU cannot migrate.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/migration/common.sh"
cluster bottle h1 h2 --zone here
volume here h1 h2 --size 256M --slots 16

pid_on() { jq .pid "$dir/$1/run/botella/guests/$2/state.json"; }

echo "# bad limits change nothing"
running_guest h1 slow disk.0.backend=vhost-user migrate.bandwidth=1K migrate.max-downtime=1ms
pid=$(pid_on h1 slow)
expect 2 "needs a time" on h1 migrate slow h2 --timeout soon
expect 2 "needs a time" on h1 bulk-migrate slow --timeout 169h
expect 2 "cancel or pause" on h1 evacuate h1 --on-timeout kill
expect 0 "" on h1 host show --json
result '.maintenance != true'

echo "# a dry run"
expect 0 "" on h1 migrate slow h2 --dry-run --json
result '.forecast | .timeout_ms > .total_ms and .on_timeout == "cancel" and .allocates_bytes > 16e6'
expect 0 "exceeds the time limit" on h1 migrate slow h2 --dry-run --timeout 1s
grep -q "allocated on both hosts" "$dir/last.out" || fail "no warning about memory"

echo "# at the limit: cancel"
expect 1 "runs here as before: its memory was not copied within" on h2 migrate slow h2 --timeout 1s
wait_until has_no_relay
expect 1 "not copied within" on h2 bulk-migrate slow --timeout 1s
check runs_on h1 slow
[[ $(pid_on h1 slow) == "$pid" ]] || fail "its QEMU was restarted"
wait_until has_no_relay

echo "# at the limit: pause"
on h2 evacuate h1 --timeout 1s --on-timeout pause --json >"$dir/last.out"
result '.moved[0] | .timed_out and .downtime_ms > 0 and (.paused | not)'
check runs_on h2 slow
wait_until has_no_relay
expect 0 "" on h2 stop slow
expect 0 "" on h1 host maintenance h1 off

echo "# a pvscsi disk fails during the copy"
mkfifo -m 666 "$dir/monitor.in"
install -m 666 /dev/null "$dir/monitor.out"
expect 0 "" on h1 create old memory=32M display=none disk.0.bus=pvscsi migrate.bandwidth=1K \
    "qemu.args=-chardev pipe,id=m,path=$dir/monitor -mon m,mode=control" --disk 1G
# A boot sector that writes itself to the next 64 KiB of its disk, four times a second.
perl -e 'print pack "a32 a478 n", pack("H*", $ARGV[0]), pack("v3", 16, 1, 0x7c00), 0x55aa' \
    31c08ed8fbf4f4f4f4668106287c80000000be207cb80043cd13ebe8 |
    dd of="$dir/h1/here/vms/old/disk0.img" conv=notrunc,fsync status=none
expect 0 "" on h1 start old
settle_locks
pid=$(pid_on h1 old)
# The destination's QEMU must not share that monitor.
exec {commands}>"$dir/monitor.in"
mv "$dir/monitor.out" "$dir/replies"
rm "$dir/monitor.in"
mkfifo -m 666 "$dir/monitor.in"
install -m 666 /dev/null "$dir/monitor.out"
qmp() { echo "{\"execute\":\"$1\",\"arguments\":{${2:-}}}" >&"$commands"; }
qmp qmp_capabilities
expect 0 "" on h1 migrate old h2 --dry-run --json
result '.forecast.allocates_bytes == 0'
on h1 migrate old h2 >"$dir/migrate.log" 2>&1 &
running[migrate]=$!
wait_until grep -q '"active"' "$dir/replies"
for size in 1M 4k; do dd if=/dev/zero of="$dir/h1/here/filler$size" bs=$size &>/dev/null || :; done
wait_until grep -q BLOCK_IO_ERROR "$dir/replies"
qmp migrate-set-parameters '"max-bandwidth":1000000000'
! wait "${running[migrate]}" || fail "it has migrated"
unset "running[migrate]"
[[ $(pid_on h1 old) == "$pid" && -e /proc/$pid ]] || fail "its QEMU has aborted"
grep -q pvscsi "$dir/migrate.log" || fail "another reason"

echo "# and before it"
is_refused() { [[ $(on h1 migrate old h2 --dry-run 2>&1) == *pvscsi* ]]; }
wait_until is_refused
rm "$dir"/h1/here/filler*
wait_until on h1 migrate old h2 --timeout 1s --on-timeout pause
check runs_on h2 old
! grep -a Assertion "$dir"/h?/var/lib/botella/log/*.qemu.log || fail "a QEMU has aborted"
