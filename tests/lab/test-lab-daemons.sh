#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# Daemons that are killed, or stand still, while a guest writes: botellad and corosync are missed by nobody; mount.botella's guests
# are ended, that is said, and they come back with the volume.

. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

daemon_kill() {
    kill -KILL $(pid_of "$1" "$2")
    until_true 20 "the end of $2 on $1" gone "$1" "$2"
}
# botellad alone: cluster_start would start a second corosync.
botellad_start() {
    lab_spawn "$1" "$LAB_DIR/$1/log/botellad.log" env BOTELLA_CGROUP="${LAB_DIR##*/}/$1/guests" botellad --stderr --debug
    until_true 30 "botellad on $1" volume_seen "$1"
}
in_ring() { [[ $(on "$1" 10 botella status --json | jq '[.hosts[] | select(.in_ring)] | length') == 3 ]]; }
ring_is_whole() { in_ring h1 && in_ring h2 && in_ring h3; }
alone_in_ring() { ! in_ring "$1"; }
no_host_died() {
    local host
    for host in h1 h2 h3; do
        [[ -z $(event "$host" 'select(.event == "host.state" and (.state == "suspect" or .state == "recovering" or .state == "dead")) | .text') ]] ||
            test_fail "$host has taken a host for dead"
    done
}

test_say "three hosts, a guest on the first"
lab down
lab up --hosts 3 --array lio --size 2G
make_volume h1 h2 h3
make_guest h1
boot=$(boot_id h1)
until_true 30 "the ring" ring_is_whole

test_say "botellad is killed everywhere at once, and started again"
for host in h1 h2 h3; do kill -KILL $(pid_of $host botellad); done
for host in h1 h2 h3; do until_true 20 "the end of botellad on $host" gone $host botellad; done
lives_on h1 "$boot"
for host in h1 h2 h3; do botellad_start $host; done
until_true 30 "the hosts to see each other" cluster_is_whole h1 h2 h3
lives_on h1 "$boot"

test_say "corosync is killed on h1"
daemon_kill h1 corosync
until_true 30 "h2 to miss it in the ring" alone_in_ring h2
lives_on h1 "$boot"
corosync_start h1
until_true 30 "the ring" ring_is_whole

test_say "corosync is killed everywhere at once; the guest moves without it"
for host in h1 h2 h3; do kill -KILL $(pid_of $host corosync); done
for host in h1 h2 h3; do until_true 20 "the end of corosync on $host" gone $host corosync; done
lives_on h1 "$boot"
on h1 120 botella migrate $GUEST h2 || test_fail "botella migrate without corosync"
lives_on h2 "$boot"
for host in h1 h2 h3; do corosync_start $host; done
until_true 30 "the ring" ring_is_whole
on h1 120 botella migrate $GUEST h1 || test_fail "botella migrate, back"
lives_on h1 "$boot"

test_say "botellad and corosync of h1 stand still until the others call it silent; that alone is no death"
kill -STOP $(pid_of h1 botellad) $(pid_of h1 corosync)
thinks() { [[ $(on "$1" 10 botella status --json | jq -r ".failover.hosts[] | select(.host == \"$2\") | .state") == "$3" ]]; }
until_true 30 "h2 to call h1 isolated" thinks h2 h1 isolated
until_true 30 "h3 to call h1 isolated" thinks h3 h1 isolated
lives_on h1 "$boot"
kill -CONT $(pid_of h1 botellad) $(pid_of h1 corosync)
until_true 30 "h2 to call h1 alive" thinks h2 h1 alive
until_true 30 "h3 to call h1 alive" thinks h3 h1 alive
until_true 30 "the hosts to see each other" cluster_is_whole h1 h2 h3
lives_on h1 "$boot"
no_host_died

test_say "mount.botella of h1 is killed, again and again: the guest stands still for a moment"
resumed() { event h1 'select(.event == "volume.resumed") | "   h1: " + .text'; }
resumed_times() { (($(resumed | wc -l) == $1)); }
for i in 1 2 3; do
    kill -KILL $(pid_of h1 mount.botella)
    until_true 30 "botellad to hear of the next one" resumed_times $i
    lives_on h1 "$boot"
done
resumed
no_host_died
on h1 120 botella migrate $GUEST h2 || test_fail "botella migrate"
lives_on h2 "$boot"
on h1 120 botella migrate $GUEST h1 || test_fail "botella migrate, back"
lives_on h1 "$boot"

test_say "so is who starts another one: the guest is ended, that is said, and it comes back with the volume"
kill -KILL $(pid_of h1 botella-keeper) $(pid_of h1 mount.botella)
until_true 30 "the guest's QEMU to end" lab_has_no_guest h1
last=$(last_record h1)
until_true 10 "the event" has_event h1 'select(.event == "volume.gone") | .text'
event h1 'select(.event == "volume.gone") | "   h1: " + .text' | tail -n 1 | grep 'guests are stopped' ||
    test_fail "the event does not say that guests are stopped"
remount h1
comes_back_on h1 "$boot" "$last"

judge h1
echo "ok"
