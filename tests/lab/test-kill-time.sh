#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The time of death that kill_host gives the judge: no process of the host runs after it, and it
# does not wait for the kernel to tear the host down, which can take longer than a failover.

# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/common.sh"
[[ $(id -u) == 0 ]] || test_skip "needs root"
command -v ip >/dev/null || test_skip "needs ip"
unshare --mount --net --uts --ipc --pid --fork true 2>/dev/null || test_skip "needs namespaces"
[[ -w $(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts) ]] ||
    test_skip "needs a writable cgroup version 2 hierarchy"

LAB_DIR=$(mktemp -d "${TMPDIR:-/tmp}/kill-time.XXXXXX")
parent=''
end() {
    [[ -z $parent ]] || kill -CONT "$parent" 2>/dev/null || :
    node_kill h1 || :
    node_kill net || :
    wait
    cgroup_remove "$(lab_cgroup_root)"
    rm -rf "$LAB_DIR"
}
trap end EXIT
trap 'exit 1' INT TERM

node_net_start
node_start h1
node_link h1 lan0 btl-lan
! (node_cut h1 san down) 2>/dev/null || test_fail "a missing link of a running host is no error"

# A process on h1 that logs the time for as long as it runs.  Its parent is outside the host and
# stopped, so it is not reaped, and process 1 of the host cannot finish exiting.
# LeakSanitizer cannot work there: /proc belongs to another PID namespace.
# shellcheck disable=SC2016
ASAN_OPTIONS=detect_leaks=0 nsenter -t "$(lab_pid h1)" -p \
    bash -c 'echo 0 >"$1"; while "$2" --now; do :; done' bash \
    "$(lab_cgroup_root)/h1/cgroup.procs" "$LAB_BUILD/lab/demo-check" >"$LAB_DIR/ticks" &
parent=$!
until_true 20 "the process on h1" test -s "$LAB_DIR/ticks"
kill -STOP "$parent"
until_true 20 "its parent to stop" grep -q '^State:.T' "/proc/$parent/status"

kill_host h1 &
killer=$!
until_true 10 "the time of death, while h1 is being torn down" test -s "$LAB_DIR/kills"
until_true 20 "the links of h1 to go" node_is_unplugged h1
(node_cut h1 all down) || test_fail "a host that is being torn down cannot be cut off"
! node_is_dead h1 || test_fail "the teardown of h1 was not delayed"
kill -CONT "$parent"
wait "$parent" 2>/dev/null || :
parent=''
wait "$killer" || test_fail "kill_host failed"
node_is_dead h1 || test_fail "kill_host returned before h1 was gone"

read -r host died_ns <"$LAB_DIR/kills"
last_ns=$(tail -n 1 "$LAB_DIR/ticks")
[[ $host == h1 ]] || test_fail "the death of $host was recorded"
((last_ns < died_ns)) || test_fail "h1 ran $((last_ns - died_ns)) ns after its time of death"
echo "ok"
