#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# The destination of a live migration dies before the run record is granted to it, while it is, and after it has taken over.

. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

# dies_at PLACE: h1 moves the guest to h2, which dies there; last and boot are what was before.
dies_at() {
    boot=$(boot_id h1)
    stop_at h2 "$1"
    migrate_soon h1 h2
    until_stopped_at h2 "$1"
    kill_host h2
    last=$(last_of_all)
    # Once the record is h2's, only h2 could tell the outcome.
    [[ $1 == dest.STARTING || $1 == dest.RUNNING ]] && expected=4 || expected=1
    status=0
    migrate_ended || status=$?
    ((status == expected)) || test_fail "botella migrate exits with $status"
}
# back_to_h1: from the standby.
back_to_h1() {
    restart_host h2
    on h3 120 botella migrate $GUEST h1 || test_fail "botella migrate"
    goes_on h1 60 "$(last_of_all)"
    until_true 30 "QEMU on h1 alone" only_qemu h1
}

test_say "three hosts, a guest on the first"
lab down
lab up --hosts 3 --array lio --size 2G
make_volume h1 h2 h3
make_guest h1

test_say "h2 dies with all state, before it is granted: the guest goes on on h1"
dies_at dest.READY
lives_on h1 "$boot"
restart_host h2

test_say "h2 dies while the record is granted to it: h1 takes it back"
dies_at dest.ACCEPTING
lives_on h1 "$boot"
restart_host h2

test_say "h2 dies when the record is its own, before the guest runs: it boots on the standby"
dies_at dest.STARTING
comes_back_on h3 "$boot" "$last"
back_to_h1

test_say "h2 dies when the guest runs there, before h1 hears of it: it boots on the standby"
dies_at dest.RUNNING
comes_back_on h3 "$boot" "$last"

judge h3
echo "ok"
