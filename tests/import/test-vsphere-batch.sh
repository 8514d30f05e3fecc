#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# 64 running guests move with one command, although botellad is killed twice.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/vsphere.sh"
for n in {1..64}; do vc_guest "g$n"; done
start_vsphere vcenter
cluster lab a
volume data a

# shellcheck disable=SC2016
echo 'rm "$0"; touch ../held; while [[ -e ../held ]]; do sleep .1; done' |
    tee "$vc"/{g9/on-CreateSnapshot_Task,g30/on-ShutdownGuest} >"$vc/hold"
check move --all --cutover --no-start --no-wait
for _ in 1 2; do
    wait_until test -e "$vc/held"
    kill_hard a
    rm "$vc/held"
    start_daemon a
done
for n in {1..64}; do
    wait_until grep -x "poweredOff false" "$vc/g$n/state"
    has_arrived "g$n"
done
wait_until holds 'any(.tasks[]; .state == "done" and (tostring | test("guest.import")))' a tasks
assert 'length == 64' a list
is "$(find "$dir/a/data/.warm" -name '*.stage')" "" "warm copies"
check no_alarm a import.stopped

echo "# after a reboot, a batch is not resumed, but reported"
cp "$vc/hold" "$vc/g1/on-ReconfigVM_Task"
check move --guest g1 --revert --no-wait
wait_until test -e "$vc/held"
power_off a
rm "$vc/held"
power_on a data
wait_until alarm_says a "has rebooted"
in_vmware g1 "poweredOff true"
expect 0 "" move --guest g1 --revert
in_vmware g1 "poweredOn true"
