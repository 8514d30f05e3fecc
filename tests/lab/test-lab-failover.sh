#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# Hosts that end: a clean shutdown, which never looks like death; a host that is killed; one that is cut off; one that is recovered
# by a host which dies half-way.

. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

moves_to() {
    on "$1" 120 botella migrate $GUEST "$2" || test_fail "botella migrate"
    goes_on "$2" 60 "$(last_of_all)"
    until_true 30 "QEMU on $2 alone" only_qemu "$2"
}
# remember HOST: boot and last are what the guest has shown on it so far.
remember() { boot=$(boot_id "$1") last=$(last_record "$1"); }
thinks() { [[ $(on "$1" 10 botella status --json | jq -r ".failover.hosts[] | select(.host == \"$2\") | .state") == "$3" ]]; }
no_death_of() {
    local host
    for host in h1 h3; do
        [[ -z $(event "$host" "select(.event == \"host.state\" and .which == \"$1\" and
            (.state == \"suspect\" or .state == \"recovering\" or .state == \"dead\")) | .text") ]] ||
            test_fail "$host took the shutdown of $1 for its death"
        [[ $(jq "[.[] | select(.host == \"$1\")] | length" "$LAB_DIR/$host/var-lib-botella/failovers.json" 2>/dev/null || echo 0) == 0 ]] ||
            test_fail "$host has a failover of $1, which was shut down"
    done
}

test_say "three hosts, a guest on the first"
lab down
lab up --hosts 3 --array lio --size 2G
make_volume h1 h2 h3
make_guest h1

test_say "h2 is shut down"
on h2 60 umount "$VOLUME" || test_fail "umount on h2"
until_true 20 "mount.botella on h2 to end" gone h2 mount.botella
daemon_stop h2 botellad
daemon_stop h2 corosync
node_kill h2
until_true 30 "h1 to know that h2 is gone" thinks h1 h2 gone
until_true 30 "h3 to know that h2 is gone" thinks h3 h2 gone

test_say "h1 is killed: the guest boots on the standby"
kill_host h1
remember h1
comes_back_on h3 "$boot" "$last"
no_death_of h2
restart_host h2
restart_host h1

test_say "h1 is cut off from everything: the guest boots on the standby; h1 pauses its own, ends it when it is back, and needs no reboot"
moves_to h3 h1
before=$(events_so_far h1)
boot=$(boot_id h1)
cut_off h1
until_true 30 "h1 to suspend the volume" has_event h1 'select(.event == "volume.suspended") | .text'
last=$(last_record h1)
goes_on h3 90 "$last"
node_cut h1 all up
comes_back_on h3 "$boot" "$last"
until_true 30 "h1 to say why" has_lost h1 "$before"
tail -n +$((before + 1)) "$LAB_DIR/h1/var-lib-botella/events.jsonl" | jq -r 'select(.event == "volume.lost") | "   h1: " + .text'
remount h1
until_true 30 "the hosts to see each other" cluster_is_whole h1 h2 h3

for point in fenced replayed; do
    test_say "h1 is killed, and who recovers it dies when it has $point it: the third host takes over"
    moves_to "${there:-h3}" h1
    stop_at h2 "host.$point"
    stop_at h3 "host.$point"
    kill_host h1
    remember h1
    first_still() { for first in h2 h3; do ! stands_still "$first" mount.botella || return 0; done; return 1; }
    until_true 60 "a recoverer to come there" first_still
    [[ $first == h2 ]] && there=h3 || there=h2
    stop_nowhere "$there"
    kill_host "$first"
    # Both may have fenced at once; only one is elected.
    ! stands_still "$there" mount.botella || go_on "$there" mount.botella
    test_say "$first died, $there is left"
    comes_back_on "$there" "$boot" "$last"
    restart_host h1
    restart_host "$first"
done

judge "$there"
echo "ok"
