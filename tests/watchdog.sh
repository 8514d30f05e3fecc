#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Ends a test that hangs, and prints where it hung.  tests/driver.sh runs it in the build directory.
#
#     watchdog.sh SECONDS ID
#
# The test's processes, daemons included, are those with BOTELLA_TEST_ID=ID in their environment.
# Prints nothing if its standard input is closed within SECONDS.
set -uo pipefail
seconds=$1 id=$2

find_processes() {
    mapfile -t pids < <(timeout -s KILL 30 grep -slzxF "BOTELLA_TEST_ID=$id" /proc/[0-9]*/environ |
        cut -d/ -f3)
    ((${#pids[@]}))
}

# signal_processes SIGNAL SECONDS: succeeds if all have ended by then.
signal_processes() {
    local deadline=$((SECONDS + $2))
    find_processes && kill "-$1" "${pids[@]}" 2>/dev/null
    while find_processes; do
        ((SECONDS < deadline)) || return 1
        sleep 0.2
    done
}

print_backtraces() {
    local pid program
    for pid in "${pids[@]}"; do
        program=$(readlink "/proc/$pid/exe")
        [[ $program == "$(pwd -P)"/* ]] || continue
        echo "Backtrace of $pid, $program:"
        # One line per thread, with the innermost function first and without libc's internals.
        timeout -s KILL 30 gdb -q -nx -batch -p "$pid" -ex 'thread apply all backtrace 25' 2>&1 |
            awk '/^Thread / { printf "%s ", n++ ? "\n" : "" }
                /^#/ && !/ (__|start_thread |clone3 )/ {
                    printf " %s%s", $3 == "in" ? $4 : $2, $NF ~ /^\.\..*:/ ? "(" $NF ")" : "" }
                END { print "" }'
    done
}

read -r -t "$seconds"
(($? > 128)) || exit 0
echo "FAILED: timed out after $seconds s"
find_processes && ps -ww -o pid,ppid,stat,time,wchan:20,args -p "${pids[*]}" | cut -c 1-200
print_backtraces
signal_processes TERM 60 # a script removes its mounts and namespaces
for _ in 1 2 3; do
    signal_processes KILL 5 && break
done
exit 0
