#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A drain retries a failed migration before it shuts the guest down.
set -euo pipefail
# shellcheck source=tests/migration/hosts.sh
source "$(dirname "$0")/../migration/hosts.sh"

make_hosts drain-retry 2
make_guest h1 a shutdown.timeout=1s

echo "# the destination is unreachable at first"
block h2 reject
on h1 host drain --json >"$dir/last.out" 2>"$dir/drain.err" &
drain=$!
wait_until grep -q "attempt 2 of 3" "$dir/drain.err"
unblock
wait $drain || fail "drain: $(<"$dir/drain.err")"
grep -q "^a: not migrated: .*firewall" "$dir/drain.err" || fail "no reason: $(<"$dir/drain.err")"
result '.migrated == 1 and .shut_down == []'
must_run_on h2 a

echo "# it stays unreachable"
expect 0 "" on h1 host undrain
block h1 reject
on h2 host drain --json >"$dir/last.out" 2>"$dir/drain.err" || fail "drain: $(<"$dir/drain.err")"
result '.migrated == 0 and (.shut_down | map(.guest)) == ["a"]'
[[ $(grep -c "^a: not migrated" "$dir/drain.err") == 3 ]] || fail "attempts: $(<"$dir/drain.err")"
