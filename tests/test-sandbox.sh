#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# tests/sandbox.sh keeps commands apart, and leaves nothing behind.
# shellcheck disable=SC2016 # the inner shells expand their variables
set -euo pipefail
source "${srcdir:?}/tests/cli/common.sh"
[[ ${BOTELLA_SANDBOX:-} ]] || skip "needs root, namespaces and cgroup version 2"
begin sandbox
cd "$dir"
sandbox=$srcdir/tests/sandbox.sh

state() { ls /run /dev/shm /tmp /var/tmp && ip link && find "$BOTELLA_SANDBOX" -type d; }
has_daemon() { pgrep -fx 'sleep 601'; }
claim='mkdir /run/x /dev/shm/x /tmp/x /var/tmp/x "$BOTELLA_SANDBOX/x"; mount -t tmpfs x /tmp/x
    ip link add x type bridge; setsid -f sleep 601'
before=$(state)

echo "# two use the same names, and one is interrupted"
"$sandbox" sh -ec "$claim; sleep 600" &
first=$!
wait_until has_daemon
expect 5 "" "$sandbox" --cpu-file cpu sh -ec "$claim; touch \"\$PWD/shared\"; exit 5"
[[ -e shared ]] || fail "the working directory was hidden"
(($(<cpu) > 0)) || fail "no CPU time was recorded"
kill $first
! wait $first || fail "an interrupted command has succeeded"
! has_daemon || fail "a daemon has survived"
diff <(echo "$before") <(state) || fail "something is left"

echo "# the evidence of a failure is kept"
expect 1 "are kept in" "$sandbox" install -D /dev/null /absent -t /tmp/botella-x
ls /var/tmp/sandbox.*/tmp/botella-x/null

echo "# downloads use the outer network"
expect 0 "$(readlink /proc/self/ns/net)" \
    "$sandbox" sh -c '$BOTELLA_ONLINE readlink /proc/self/ns/net'
