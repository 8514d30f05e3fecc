#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Without a witness, a site that was down starts protected guests only after an answer or a command.
# A site that has kept running needs neither.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
export BOTELLA_SITE_LEASE_MS=12000
two_sites
pair_sites
for guest in web db plain; do
    new_guest $guest 4M
    wait_until a start $guest
done
expect 0 "" a site protect west web db --rpo 5s
wait_until a site sync west web
is_down() { ! runs_on "$@"; }
has_permit() { holds ".sites[0].permit == \"$2\"" on "$1" site ls; }

echo "# the first site returns after a failover, and cannot ask"
power_off a
expect 0 "" b site failover east web --yes
cut_link
power_on a fast
wait_until runs_on a plain
wait_until has_alarm a site.waiting
holds_for 6 is_down a web
check is_down a db
expect 1 "botella site proceed west" a start web
check no_alarm b site.waiting

echo "# the second site restarts its guest without the first"
expect 0 "" b stop web
expect 0 "" b start web

echo "# the answer starts what was not taken over"
mend_link
wait_until runs_on a db
wait_until is_no_guest a web
wait_until no_alarm a site.waiting

echo "# a command does, too, but only until the site is down again"
cut_link
power_off a
power_on a fast
wait_until has_alarm a site.waiting
expect 1 "there is no site north" a site proceed north --yes
expect 0 "may run on a" a site proceed west --yes
wait_until runs_on a db
wait_until no_alarm a site.waiting
check has_permit a overridden

echo "# a host that joins a running site takes guests over"
via=a join_host a2
power_on a2 fast
wait_until has_permit a2 held
wait_until sees_alive a2 1
kill_hard a2
start_daemon a2
power_off a
wait_until runs_on a2 db
check no_alarm a2 site.waiting

power_off a2
power_on a2 fast
check has_permit a2 none

echo "# the command does not claim a host that it has not reached"
expect 1 "may still wait on a" on a2 site proceed west --yes
wait_until runs_on a2 db
