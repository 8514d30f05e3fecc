#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# Live migration there and back while the guest writes; botellad killed and restarted on either side, at the points where the
# run record decides.

. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

# restart_daemon HOST: botellad killed where it stands, and started again.
restart_daemon() {
    kill -KILL $(pid_of "$1" botellad)
    until_true 10 "botellad's end on $1" gone "$1" botellad
    cluster_start "$1"
    until_true 30 "botellad on $1 to see the volume" volume_seen "$1"
    until_true 30 "the hosts to see each other" cluster_is_whole h1 h2
}

test_say "two hosts, a guest on the first"
lab down
lab up --hosts 2 --array lio --size 2G
make_volume h1 h2
make_guest h1
boot=$(boot_id h1)

for round in 1 2; do
    test_say "there and back, $round"
    on h1 120 botella migrate $GUEST h2 || test_fail "botella migrate"
    lives_on h2 "$boot"
    # From the host that it is not on: the call is passed on.
    on h1 120 botella migrate $GUEST h1 || test_fail "botella migrate, back"
    lives_on h1 "$boot"
done

test_say "a stranger connects to the relay that waits for the guest's memory: it is turned away, and the guest moves"
stop_at h1 source.DIALING
migrate_soon h1 h2
until_stopped_at h1 source.DIALING
port=$(lab_on h2 ss -ltnpH | awk '/botella-relay/ { sub(".*:", "", $4); print $4 }')
[[ $port =~ ^[0-9]+$ ]] || test_fail "the relay on h2 listens on no port, or on several: $port"
# What QEMU sends first when nothing is encrypted, and the beginning of a TLS connection without our key.
for greeting in 'QEVM\0\0\0\3' '\x16\x03\x01\0\5hello'; do
    answer=$(lab_net_on net timeout 10 bash -c "exec 3<>/dev/tcp/$(cluster_address h2)/$port; printf '$greeting' >&3; timeout 5 cat <&3 | wc -c" || :)
    ((answer < 16)) || test_fail "it answers $answer bytes to a stranger"
done
go_on h1
migrate_ended || test_fail "the migration did not succeed"
lives_on h2 "$boot"
[[ -z $(find "$LAB_DIR"/h*/ -name keys.psk) && -z $(lab_on h2 find /run/botella -name keys.psk) ]] || test_fail "its key lies about"
on h2 120 botella migrate $GUEST h1 || test_fail "botella migrate, back"
lives_on h1 "$boot"

test_say "the source's botellad is killed before it grants: the guest goes on where it was"
stop_at h1 source.GRANTING
migrate_soon h1 h2
until_stopped_at h1 source.GRANTING
restart_daemon h1
migrate_ended && test_fail "the migration succeeded"
lives_on h1 "$boot"

# Whoever has the record in the end runs the guest: it goes on, in the same boot, on one of them.  Sets there.
lives_somewhere() {
    local from
    from=$(last_of_all)
    until_true 90 "the guest to go on" eval '(($(last_of_all) >= '"$from"' + 20))'
    until_true 30 "one QEMU" eval '[[ $(lab_guests h1; lab_guests h2) =~ ^[0-9]+$ ]]'
    [[ -n $(lab_guests h1) ]] && there=h1 || there=h2
    lives_on "$there" "$boot"
    test_say "it is on $there"
}
other() { [[ $1 == h1 ]] && echo h2 || echo h1; }

test_say "the source's botellad is killed when it has granted: the destination takes it, or the source takes it back"
stop_at h1 source.GRANTED
migrate_soon h1 h2
until_stopped_at h1 source.GRANTED
restart_daemon h1
migrate_ended && test_fail "who asked was told of success by nobody"
lives_somewhere

for place in ACCEPTING STARTING; do
    test_say "the destination's botellad is killed at $place: it takes the guest when it is back, or the source takes it back"
    to=$(other "$there")
    stop_at "$to" "dest.$place"
    migrate_soon "$there" "$to"
    until_stopped_at "$to" "dest.$place"
    restart_daemon "$to"
    migrate_ended || :
    lives_somewhere
done
[[ $there == "$to" ]] || test_fail "the record was $to's, and the guest runs on $there"

judge "$there"
echo "ok"
