#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The models of docs/models: each holds, each mutation is found, each place that must be reached is.  docs/models/README.
[[ -z ${BOTELLA_BRIEF:-} ]] || exit 77      # nothing of it depends on how Botella was built
set -euo pipefail
command -v spin >/dev/null && command -v gcc >/dev/null || exit 77
models=$(cd "$(dirname "$0")/../../docs/models" && pwd)
dir=$(mktemp -d "${TMPDIR:-/tmp}/botella-models.XXXXXX")
trap 'rm -rf "$dir"' EXIT
failed=0 count=0

# run MODEL FLAGS...: explores it, built with the optimization in $O; prints "holds", "violated" or what went wrong.
run() {
    local model=$1 out
    shift
    rm -rf "$dir/run"
    mkdir "$dir/run"
    cd "$dir/run"
    cp "$models/$model.pml" .
    spin -a "$@" "$model.pml" >spin.out 2>&1 || { cat spin.out; echo "spin failed"; return; }
    gcc "$O" -w -DSAFETY -DCOLLAPSE -DMEMLIM=1500 -o pan pan.c >gcc.out 2>&1 || { cat gcc.out; echo "gcc failed"; return; }
    # The time is no limit of the test but keeps a model that has grown from running for ever.
    out=$(timeout 600 ./pan -m200000 -n 2>&1) || { echo "pan failed: $out"; return; }
    case $out in
    *"assertion violated"*) echo violated ;;
    *"max search depth"* | *"MEMLIM"* | *"out of memory"*) echo "not explored to the end" ;;
    *"errors: 0"*) echo holds ;;
    *) echo "$out" ;;
    esac
}

# expect RESULT MODEL FLAGS...
expect() {
    local wanted=$1 result O=-O0            # a violation is found sooner than gcc has optimized
    shift
    [[ $wanted != holds ]] || O=-O2
    result=$(run "$@")
    count=$((count + 1))
    if [[ $result == "$wanted" ]]; then
        echo "ok $count - $* $wanted"
    else
        echo "not ok $count - $*: $result, not $wanted"
        failed=1
    fi
}

for array in EXPEL WAIT ABORT; do
    expect holds recovery -D$array
done
for array in WAIT ABORT; do
    expect holds recovery -D$array -DKERNEL
done
expect violated recovery -DWAIT -DKERNEL -DMUTANT_LATE_KEY
for mutant in END_BEFORE_ELECTION REGISTER_WITH_WRITES REGISTER_BLINDLY REPLAY_FIRST RECOVERER_NOT_FENCED HEARTBEAT_IN_STATE; do
    expect violated recovery -DEXPEL -DMUTANT_$mutant
done
expect violated recovery -DWAIT -DMUTANT_LIST_ONCE
expect violated recovery -DABORT -DMUTANT_NO_ABORT
for place in 1 2 3; do
    expect violated recovery -DEXPEL -DREACH=$place
done

expect holds outage
for mutant in NO_LOGIN UNPROVEN NO_COMPARE NO_POWER_CHECK OLD_PROOF; do
    expect violated outage -DMUTANT_$mutant
done
for place in 1 2 3; do
    expect violated outage -DREACH=$place
done

expect holds heir
for mutant in AT_ONCE UNFENCED END_BEFORE; do
    expect violated heir -DMUTANT_$mutant
done
for place in 1 2 3; do
    expect violated heir -DREACH=$place
done

expect holds handover
for mutant in RECLAIM TAKE_BACK_CHANGES_NOTHING RUN_WHEN_TOLD FALLEN_IS_GONE; do
    expect violated handover -DMUTANT_$mutant
done
for place in 1 2 3 4 5; do
    expect violated handover -DREACH=$place
done

expect holds family
for mutant in NO_VERIFY LOOK_ONCE CLAIM_STAYS; do
    expect violated family -DMUTANT_$mutant
done
for place in 1 2 3 4 5; do
    expect violated family -DREACH=$place
done

expect holds reserve6
for mutant in GUESTS_BESIDE READ_REPEATED NO_RESET_AFTER_UNKNOWN; do
    expect violated reserve6 -DMUTANT_$mutant
done
for place in 1 2; do
    expect violated reserve6 -DREACH=$place
done

for members in 0 1 2; do
    expect holds intent -DMEMBERS=$members
done
for mutant in REGISTERS_ARMED OLD_SURVEY NO_DRAIN QUIET_EVICTION LOWERS_IN_DOUBT; do
    expect violated intent -DMUTANT_$mutant
done
for place in 1 2; do
    expect violated intent -DREACH=$place
done
echo "1..$count"
exit $failed
