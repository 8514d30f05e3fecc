# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# The queue of tests/run.sh.  Most tests wait more than they compute, so two run per core, and up
# to four while the CPUs have time left.  At most one `busy` test runs per core, and an `alone` test
# runs beside no other.
#
# The caller fills class_of, and defines run_test NAME.

declare -A class_of test_of_job=()
queue_cores=$(nproc)
queue_jobs=${BOTELLA_JOBS:-$((4 * queue_cores))}

# may_start CLASS RUNNING-CLASS...
may_start() {
    local class busy=0
    (($# > 1)) || return 0
    [[ $* != *alone* ]] && (($# <= queue_jobs)) || return 1
    for class; do [[ $class != busy ]] || busy=$((busy + 1)); done
    ((busy <= queue_cores))
}

# Succeeds, at most twice a second, if the CPUs were idle for a tenth of the time since its last
# look.  More tests on saturated CPUs would only add the load of their daemons' heartbeats.
cpus_have_time() {
    local ticks idle now=$((${EPOCHREALTIME//[!0-9]/} / 10000)) elapsed
    elapsed=$((now - ${looked_at:-0}))
    ((elapsed >= 50)) || return 1
    read -ra ticks </proc/stat
    idle=$((ticks[4] + ticks[5] - ${idle_before:-0}))
    looked_at=$now idle_before=$((ticks[4] + ticks[5]))
    ((10 * idle > elapsed * queue_cores))
}

# Other runs on this machine take the same lock, so `alone` also excludes their tests.
run_locked() {
    local lock mode=--shared
    [[ ${class_of[$1]:-} != alone ]] || mode=--exclusive
    exec {lock}</run
    # A test that runs tests itself is covered by its own lock.
    if [[ -z ${BOTELLA_TEST_ID:-} ]] && ! flock --nonblock $mode "$lock"; then
        echo "check: $1 waits for the tests of another run"
        flock $mode "$lock"
    fi
    run_test "$1" {lock}<&-
}

stop_jobs() {
    local job
    trap '' INT TERM HUP
    for job in "${!test_of_job[@]}"; do kill -- "-$job" 2>/dev/null || :; done
    for job in "${!test_of_job[@]}"; do
        wait "$job" 2>/dev/null || :
        while pgrep --pgroup "$job" --runstates D,R,S >/dev/null; do sleep 0.1; done
    done
    echo "check: interrupted; ./setup check --failed resumes this run" >&2
    exit 1
}

# run_queue TEST...: in this order, as far as their classes allow.
run_queue() {
    local waiting=("$@") classes i job
    trap stop_jobs INT TERM HUP
    while ((${#waiting[@]} + ${#test_of_job[@]})); do
        classes=()
        for job in "${!test_of_job[@]}"; do
            kill -0 "$job" 2>/dev/null || { unset "test_of_job[$job]" && continue; }
            classes+=("${class_of[${test_of_job[$job]}]:-light}")
        done
        for i in "${!waiting[@]}"; do
            may_start light "${classes[@]}" || break
            may_start "${class_of[${waiting[i]}]:-light}" "${classes[@]}" || continue
            ((${#classes[@]} < 2 * queue_cores)) || cpus_have_time || break
            set -m # a process group, which does not ignore SIGINT as other background jobs do
            run_locked "${waiting[i]}" </dev/null &
            set +m
            test_of_job[$!]=${waiting[i]}
            classes+=("${class_of[${waiting[i]}]:-light}")
            unset 'waiting[i]'
        done
        sleep 0.2
    done
    trap - INT TERM HUP
}
