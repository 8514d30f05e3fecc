#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A host is emptied while its guests run, and gets none until somebody says so: from no person, and by no failover.

. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

runs_on() { [[ $(on "$1" 20 botella show "$2" --json | jq -r '.state + " " + .host') == "running $1" ]]; }

test_say "three hosts, two guests on the first"
lab down
lab up --hosts 3 --array lio --size 2G
make_volume h1 h2 h3
make_guest h1
boot=$(boot_id h1)
on h1 60 botella create idle memory=64M boot.kernel=vmlinuz boot.initrd=initrd.gz \
    "boot.append=console=ttyS0 quiet no_timer_check panic=-1 mitigations=off guest.pause_ms=1000" migrate.bandwidth=96M \
    failover.hosts=h1,h2 failover.limit=0 --disk 64M
on h1 60 cp "$LAB_DIR/guest/vmlinuz" "$LAB_DIR/guest/initrd.gz" "$VOLUME/vms/idle/"
on h1 60 botella start idle --on h1
until_true 30 "what h2 says of its memory" eval '[[ $(on h1 20 botella evacuate h1 --dry-run | grep -c "would be migrated to h2") == 2 ]]'

test_say "the first host is emptied, as the third one asks for"
on h3 240 botella evacuate h1 || test_fail "botella evacuate"
until_true 30 "h1 without a QEMU" lab_has_no_guest h1
on h1 20 botella show idle --volume fast >/dev/null || test_fail "a volume is not found by its label"
runs_on h2 idle || test_fail "guest idle does not run on h2"
goes_on h2 60 "$(last_of_all)"
[[ $(boot_id h2) == "$boot" ]] || test_fail "guest $GUEST has booted on the way"

test_say "nobody gets a guest there, also when botellad was restarted"
refused 3 "host h1 is in maintenance" on h2 60 botella migrate $GUEST h1
daemon_stop h1 botellad
cluster_start h1
until_true 30 "botellad on h1 to see the volume" volume_seen h1
until_true 30 "the hosts to see each other" cluster_is_whole h1 h2 h3
on h1 60 botella stop idle || test_fail "botella stop idle"
refused 3 "host h1 is in maintenance" on h1 60 botella start idle --on h1
on h1 20 botella status | grep "this host is in maintenance" || test_fail "botella status says nothing of it"

test_say "nor does failover start one there"
on h2 60 botella start idle || test_fail "botella start idle on h2"
kill_host h2
comes_back_on h3 "$boot" "$(last_record h2)"
idle_waits() {
    on h3 20 botella failover status --json |
        jq -e '.orphans[] | select(.guest == "idle") | .reason | test("in maintenance")' >/dev/null
}
until_true 30 "guest idle to wait for h1" idle_waits
on h3 60 botella stop idle || test_fail "a guest that is wanted and runs nowhere cannot be stopped"

test_say "until somebody says so: then it goes there by itself, as there is no other host"
on h3 20 botella host maintenance h1 off
boot=$(boot_id h3)
until_true 30 "h3 to know that" eval 'on h3 20 botella migrate $GUEST --dry-run 2>/dev/null | grep "to h1"'
on h3 120 botella migrate $GUEST || test_fail "botella migrate without a host"
lives_on h1 "$boot"
runs_on h1 idle && test_fail "guest idle was started, though it had been stopped"

judge h1
echo "ok"
