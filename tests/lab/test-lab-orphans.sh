#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A guest that is wanted and that nobody runs gets a host, though nobody saw its host die: botellad was not there, or all
# hosts lost power at once.

. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

runs_somewhere() { passed h1 "$1" || passed h2 "$1"; }
the_last() { local a b; a=$(last_record h1); b=$(last_record h2); echo $((a > b ? a : b)); }

test_say "two hosts, a guest on the first"
lab down
lab up --hosts 2 --array lio --size 2G
make_volume h1 h2
make_guest h1

test_say "its host dies while the other one has no botellad"
kill -KILL $(pid_of h2 botellad)
until_true 10 "botellad's end" gone h2 botellad
before=$(last_record h1)
lab cut h1 all
lab kill h1
sleep 2
[[ -z $(lab_guests h2) ]] || test_fail "who has started a QEMU on h2?"
cluster_start h2
until_true 120 "the guest on h2" passed h2 $((before + 20))

test_say "all hosts lose power; they come back and mount; nobody starts anything"
lab start h1
until_true 30 "h1 and h2 to see each other" cluster_is_whole h1 h2
mount_volume h1 || test_fail "mount on h1"
until_true 30 "botellad on h1 to see the volume" volume_seen h1
goes_on h2 60
before=$(the_last)
lab kill h2 &
other=$!
lab kill h1
wait "$other"
lab start h1
lab start h2
for host in h1 h2; do
    mount_volume "$host" || test_fail "mount on $host"
done
until_true 120 "the guest to run again" runs_somewhere $((before + 20))
running=0
for host in h1 h2; do
    [[ -z $(lab_guests "$host") ]] || running=$((running + 1))
done
((running == 1)) || test_fail "$running QEMUs run it"

test_say "an admin's stop is not undone"
for host in h1 h2; do
    [[ -z $(lab_guests "$host") ]] || on "$host" 60 botella stop $GUEST || test_fail "botella stop on $host"
done
sleep 25
for host in h1 h2; do
    lab_has_no_guest "$host" || test_fail "the guest was started again on $host"
done

test_say "no guest kills host after host: with failover.limit = 1 it is started on one more, and then by a person only"
on_again() {
    lab start "$1"
    mount_volume "$1" || test_fail "mount on $1"
    until_true 30 "botellad on $1 to see the volume" volume_seen "$1"
}
sees_it_run() { on "$1" 20 botella list --json | jq -e 'any(.state == "running")' >/dev/null; }
gave_up() { has_event h1 'select(.event == "failover.guest" and (.why | test("failover.limit"))) | .why'; }
on h1 20 botella set $GUEST failover.limit=1 start=auto || test_fail "botella set"
on h1 60 botella start $GUEST || test_fail "botella start"
goes_on h1 60
before=$(last_of_all)
lab kill h1
until_true 120 "the guest on h2" passed h2 $((before + 20))
on_again h1
until_true 30 "h1 and h2 to see each other" cluster_is_whole h1 h2
# The limit counts a failure only if a survivor has seen the guest run (daemon/state/witness.h).
until_true 30 "h1 to see the guest run" sees_it_run h1
sleep 3
! gave_up || test_fail "it was given up too early"
lab kill h2
until_true 60 "h1 to give it up" gave_up
event h1 'select(.event == "failover.guest" and (.why | test("failover.limit"))) | "   " + .text' | tail -n 1
on_again h2
until_true 60 "h2 to leave it alone" grep -q 'is not started automatically' "$LAB_DIR/h2/log/botellad.log"
sleep 12
for host in h1 h2; do
    lab_has_no_guest "$host" || test_fail "the guest was started again on $host"
done
before=$(last_of_all)
on h1 60 botella start $GUEST || test_fail "botella start, by a person"
goes_on h1 60 "$before"
on h1 60 botella stop $GUEST || test_fail "botella stop"

test_say "the end"
for host in h1 h2; do
    on "$host" 60 umount "$VOLUME" || test_fail "umount on $host"
    until_true 20 "mount.botella on $host to end" gone "$host" mount.botella
done
on h1 60 fsck.botella "$(array_source)" || test_fail "fsck.botella found something"
echo "ok"
