#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A guest on a volume: it runs once only, stays in its zone, outlives botellad, and is stopped and started again with its
# volume.

. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

botellad_answers() { on "$1" 10 botella status --json >/dev/null 2>&1; }
qemu_has_no_rights() {
    local user
    user=$(stat -c %u "/proc/$(lab_guests "$1")")
    [[ $user == 74210 ]] || test_fail "QEMU on $1 runs as user $user"
}
is_stopped() { [[ $(on h2 20 botella list --json | jq -r ".[] | select(.name == \"$GUEST\") | .state") != running ]]; }

test_say "two hosts, and one of another zone"
lab down
lab up --hosts 3 --array lio --size 2G --zone h3=dmz
make_volume h1 h2
make_guest h1
qemu_has_no_rights h1

test_say "a second start is refused, wherever it comes from"
refused 3 'h1' on h1 60 botella start $GUEST
refused 3 'h1' on h2 60 botella start $GUEST

test_say "another zone: neither its mount nor the guest's move"
refused 32 'zone' mount_volume h3
refused 3 'zone' on h1 60 botella migrate $GUEST h3
[[ -z $(lab_guests h3) ]] || test_fail "a QEMU was left on h3"
goes_on h1 30

test_say "a new guest moves at once; the other host knows already whose its disk is"
on h1 60 botella create new memory=64M --disk 16M || test_fail "botella create"
on h1 60 botella start new || test_fail "botella start"
on h1 60 botella migrate new h2 || test_fail "botella migrate"
qemu_has_no_rights h2
on h2 60 botella stop new || test_fail "botella stop"
on h2 60 botella delete new --yes || test_fail "botella delete"

test_say "botellad is killed and started again: the guest writes on"
boot=$(boot_id h1)
daemon=$(pid_of h1 botellad)
qemu=$(lab_guests h1)
kill -KILL $daemon
until_true 10 "botellad's end" gone h1 botellad
goes_on h1 30
cluster_start h1
until_true 30 "botellad to see the volume" volume_seen h1
[[ $(lab_guests h1) == "$qemu" ]] || test_fail "it has another QEMU now"
goes_on h1 30
[[ $(boot_id h1) == "$boot" ]] || test_fail "the guest has booted again: $(boot_id h1), it was $boot"
test_say "and it still moves"
on h1 120 botella migrate $GUEST h2 || test_fail "botella migrate"
goes_on h2 60
[[ $(boot_id h2) == "$boot" ]] || test_fail "the guest has booted on the way: $(boot_id h2), it was $boot"
(($(first_of "$boot" h2) > 20)) || test_fail "it began anew on h2"
qemu_has_no_rights h2

test_say "mount.botella is killed, and who would start another: its guest is stopped, that is said, and it comes back with the volume"
daemon="$(pid_of h2 botella-keeper) $(pid_of h2 mount.botella)"
[[ $daemon == *[0-9]" "*[0-9]* ]] || test_fail "no mount.botella on h2"
kill -KILL $daemon
until_true 30 "the guest's QEMU to end" lab_has_no_guest h2
last=$(last_record h2)
until_true 10 "the event" has_event h2 'select(.event == "volume.lost" or .event == "volume.gone") | .text'
event h2 'select(.event == "volume.lost" or .event == "volume.gone" or .event == "guest.state") | .text' | tail -n 3
event h2 'select(.event == "volume.lost" or .event == "volume.gone") | .text' | grep -q 'guests are stopped' ||
    test_fail "the event does not say that guests are stopped"
sleep 1
(($(last_record h2) == last)) || test_fail "it prints records without its disk"
on h2 20 umount "$VOLUME" || on h2 20 umount -l "$VOLUME" || test_fail "umount of what is dead"
mount_volume h2 || test_fail "mounting again"
goes_on h2 90 "$last"
[[ $(boot_id h2) != "$boot" ]] || test_fail "it has not booted anew"
first=$(first_of "$(boot_id h2)" h2)
# What it wrote and could not print any more is there too: at most the record it was at.
((first == last + 1 || first == last + 2)) || test_fail "it goes on with record $first after $last"

test_say "the end"
on h2 60 botella stop $GUEST || test_fail "botella stop"
for host in h1 h2; do
    on "$host" 60 umount "$VOLUME" || test_fail "umount on $host"
    until_true 20 "mount.botella on $host to end" gone "$host" mount.botella
done
on h1 60 fsck.botella "$(array_source)" || test_fail "fsck.botella found something"
echo "ok"
