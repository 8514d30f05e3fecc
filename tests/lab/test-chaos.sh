#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Which cases `./setup chaos` runs, and how it ends, told by a cluster that is not there: each case takes it a minute and 15000 records.
set -euo pipefail

# The program itself, in a process of its own: TRY_DIR is its folder, TRY_FAILS a case that fails.  With TRY_REAL the cases are its own, and all
# goes as it should with the hosts that they break; but TRY_LOSES is one that loses its volume.
if [[ ${1:-} == --try ]]; then
    . "$(dirname "$0")/chaos.sh"
    LAB_DIR=$TRY_DIR told_dir=$TRY_DIR try_records=0
    last_of_all() { echo "$try_records"; }
    now_ms() { echo 0; }
    boot_id() { echo boot; }
    sleep() { :; }
    test_requires() { :; }
    lab() { echo "lab $1"; }
    make_volume() { :; }
    make_guest() { try_records=0; }
    judge() { echo "judged"; }
    chaos_heal() { :; }
    chaos_watch_alarms() { :; }
    chaos_alarms() { :; }
    chaos_survivors() { :; }
    chaos_judge() { SECONDS=$((SECONDS + 60)) try_records=$((try_records + 15000)); }
    test_ended() { local status=$?; trap - EXIT; echo "taken away"; exit "$status"; }
    if [[ -z ${TRY_REAL:-} ]]; then
        for name in $(chaos_names); do eval "case_$name() { [[ $name != \"\${TRY_FAILS:-}\" ]]; }"; done
    else
        try_loses() {
            mkdir -p "$LAB_DIR/$1/var-lib-botella"
            printf '{"event": "volume.lost", "volume": "fast", "time_ms": %s}\n' "$(date +%s%3N)" >>"$LAB_DIR/$1/var-lib-botella/events.jsonl"
        }
        on() {
            [[ ${TRY_LOSES:-} != "$1" ]] || try_loses "$1"
            [[ $* != *fallocate* ]] || echo "/dev/fuse 2048 2047 1 100% /vmfs/fast"
        }
        # What they wait for: each condition is asked once, whatever it says.
        until_true() { [[ $(type -t "$3") == function ]] && { "${@:3}" || :; }; }
        kill() { :; }
        for name in chaos_sample_begin chaos_sample_end chaos_stood_still same_boot new_boot fenced only_fenced nobody_fenced lab_on lab_net_on \
            lab_spawn node_cut node_freeze node_thaw node_kill kill_host cut_off remount mount_volume umount array_source array_remembers \
            array_forgets cpus_stop is_suspended last_ran stopped_first; do
            eval "$name() { :; }"
        done
        longest_pause() { echo 0; }
        array_kept() { echo 6; }
        mount_of() { echo 1; }
        now_ms() { echo >>"$LAB_DIR/clock"; echo $((1000 * $(wc -l <"$LAB_DIR/clock"))); }
        last_boot() { echo another; }
        slot_was_taken() { [[ $1 == slow ]]; }
    fi
    chaos_main "${@:2}"
    exit
fi

dir=$(mktemp -d "${TMPDIR:-/tmp}/botella-chaos.XXXXXX")
trap 'rm -rf "$dir"' EXIT
export TRY_DIR=$dir
fail() { echo "FAILED: $*"; cat "$dir/out"; exit 1; }
# try STATUS LAST-LINE ARGUMENT...: how it ends, and what it says before the cluster is taken away.
try() {
    local status=0
    "$0" --try "${@:3}" >"$dir/out" 2>&1 || status=$?
    ((status == $1)) || fail "status $status, not $1: ${*:3}"
    grep -q "^$2" "$dir/out" || fail "no '$2': ${*:3}"
}
cases() { sed -n 's/^case|\([^|]*\)|.*/\1/p' "$dir/out"; }

try 0 "chaos: ok cases=12 seed=7" --minutes 12 --seed 7
first=$(cases)
try 0 "chaos: ok cases=12 seed=007" --minutes 012 --seed 007
[[ $(cases) == "$first" ]] || fail "another order with the same seed"
try 0 "chaos: ok cases=12 seed=8" --minutes 12 --seed 8
[[ $(cases) != "$first" ]] || fail "the same order with another seed"
[[ $(grep -c '^judged' "$dir/out") == 4 ]] || fail "not judged after each three cases, when the guest's disk is nearly full"
try 0 "chaos: ok cases=0" --minutes 0

all=$("$0" --try --list | cut -d ' ' -f 1)
try 0 "chaos: ok cases=$(wc -l <<<"$all")" --all
[[ $(cases) == "$all" ]] || fail "--all is not what --list has"
try 0 "chaos: ok cases=2" --all --for 90
try 0 "chaos: ok cases=2" --case full --case two-cut
[[ $(cases) == $'full\ntwo-cut' ]] || fail "--case"

TRY_FAILS=two-cut try 1 "chaos: FAILED case=two-cut after=1" --case full --case two-cut --case saturated
[[ $(cases) == full ]] || fail "it went on after a case that failed"
grep -qx "taken away" "$dir/out" || fail "the cluster stays"
[[ $(tail -n 1 "$dir/out") == "chaos: FAILED"* ]] || fail "the verdict is not the last line"

# Each case as it is, up to its end, and what its hosts tell of themselves.
TRY_REAL=yes try 0 "chaos: ok cases=$(wc -l <<<"$all")" --all
! grep -q "not found\|unbound" "$dir/out" || fail "a case is broken"
TRY_REAL=yes TRY_LOSES=h3 try 1 "chaos: FAILED case=saturated after=0" --case saturated
grep -q "^FAILED: a host has lost its lease" "$dir/out" || fail "a lease that was lost is not told"

for bad in "--case nix" --seed "--seed x" "--minutes -1" "--transport fc" --frob; do
    # shellcheck disable=SC2086
    try 2 "" $bad
    ! grep -q '^lab' "$dir/out" || fail "a cluster for $bad"
done
