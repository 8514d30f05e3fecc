#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two hosts with one CPU each, and two busy guests on the first: one is migrated, and stays there.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/balance/common.sh"
need taskset python3

read -r -a cpus < <(python3 -c 'import os; print(*sorted(os.sched_getaffinity(0)))')
((${#cpus[@]} >= 2)) || skip "needs two CPUs"
first_cpu() { exec taskset -c "${cpus[0]}" "$@"; }
second_cpu() { exec taskset -c "${cpus[1]}" "$@"; }
launcher_of=([h1]=first_cpu [h2]=second_cpu)

# Its boot sector jumps to itself.
make_busy() {
    expect 0 "" on h1 create "$1" memory=32M display=none --disk 4M
    { printf '\xfa\x90\xeb\xfe' && head -c 506 /dev/zero && printf '\x55\xaa'; } |
        dd of="$dir/h1/here/vms/$1/disk0.img" conv=notrunc status=none
    expect 0 "" on h1 start "$1"
}
# The percentage of a CPU that the busy guests get.
served() { on h1 top --json | jq '[.guests[] | .cpu_percent] | add'; }

cluster bottle h1 h2 --zone here
volume here h1 h2
expect 0 "" on h1 balance set here advise --window 10s
make_busy one
make_busy two
settle_locks

echo "advise: both guests ask for a whole CPU, although each gets half; nothing moves"
await_plan '.measuring == 0 and .hosts[0].cpu_percent >= 180'
on h2 balance plan
must_plan '.moves | length == 1 and all(.to == "h2" and .reason == "cpu")'
wait_until slowly has_alarm h2 balance.advised
echo "the busy guests get $(served)% of a CPU"
has_moved 'length == 0' >/dev/null || fail "a guest was migrated in advise mode"

echo "automatic: one migration"
expect 0 "" on h1 balance set here automatic
wait_until slowly has_moved 'length == 1'
has_moved '.[0] | .actor == "botellad" and (.why | test("CPU load is [12][0-9][0-9]% on h1"))'
[[ $(host_of one) != "$(host_of two)" ]] || fail "both busy guests are on one host"

echo "and no other, also after its hold has ended"
await_plan '.measuring == 0 and .held == 0'
sleep 6 # three plans
on h2 balance plan
echo "the busy guests get $(served)% of a CPU"
must_plan '.moves == [] and all(.hosts[]; .cpu_percent > 80 and .cpu_percent < 130)'
has_moved 'length == 1' >/dev/null || fail "more migrations: $(moved)"
no_alarm h2 balance.advised >/dev/null || fail "the alarm still stands"
