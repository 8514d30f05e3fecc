#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# The source of a live migration dies before it grants the run record, while it is granted, and after the destination has taken over.

. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

# begin PLACE HOST: h1 moves the guest to h2, until botellad on HOST comes to PLACE.
begin() {
    boot=$(boot_id h1)
    stop_at "$2" "$1"
    migrate_soon h1 h2
    until_stopped_at "$2" "$1"
    last=$(last_of_all)
}
h1_dies() {
    kill_host h1
    migrate_ended && test_fail "who asked died with h1 and was told of success"
    :
}
# back_to_h1 FROM
back_to_h1() {
    restart_host h1
    on "$1" 120 botella migrate $GUEST h1 || test_fail "botella migrate"
    goes_on h1 60 "$(last_of_all)"
    until_true 30 "QEMU on h1 alone" only_qemu h1
}
h1_is_dead() { [[ $(on h3 10 botella status --json | jq -r '.failover.hosts[] | select(.host == "h1") | .state') == dead ]]; }
goes_on_anywhere() { (($(last_of_all) >= $1 + 20)); }

test_say "three hosts, a guest on the first"
lab down
lab up --hosts 3 --array lio --size 2G
make_volume h1 h2 h3
make_guest h1

test_say "h1 dies before it grants: the guest boots on the standby, and h2 throws its copy away"
begin source.GRANTING h1
h1_dies
comes_back_on h3 "$boot" "$last"
back_to_h1 h3

test_say "h1 dies when it has granted: h2 takes the guest as it is"
begin source.GRANTED h1
h1_dies
lives_on h2 "$boot"
back_to_h1 h2

test_say "h1 dies while h2 is about to take over and stands still: whoever gets the record runs it, nobody else"
begin dest.ACCEPTING h2
h1_dies
until_true 30 "the recovery of h1" h1_is_dead
go_on h2
until_true 90 "the guest to go on somewhere" goes_on_anywhere "$last"
[[ -n $(lab_guests h2) ]] && at=h2 || at=h3
if [[ $(boot_id "$at") == "$boot" ]]; then
    lives_on "$at" "$boot"
else
    comes_back_on "$at" "$boot" "$last"
fi
test_say "it was $at"
back_to_h1 "$at"

test_say "h1 dies when h2 runs the guest, before its own QEMU is ended"
begin source.DONE h1
h1_dies
lives_on h2 "$boot"

judge h2
echo "ok"
