#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Switchover, failover, the return of the first site with and without a link, and failback.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
need nft
two_sites
pair_sites
here=a/fast/vms/shop/disk0.img
there=b/far/vms/shop/disk0.img

new_guest shop 64M qemu.args=-no-reboot start.order=2
new_guest mysql 8M start.order=1
new_guest cold 8M
scribble "$here" 1024 16384
expect 0 "" a site protect west --all --rpo 5s
expect 0 "" a start shop
expect 0 "" a start mysql
wait_until has_arrived b shop "$here"

echo "# a switchover that cannot be completed leaves the guests running"
expect 3 "switchover=yes" a site switchover west --all --yes
expect 0 "" b site set east switchover=yes
expect 0 "" a site set west switchover=yes
expect 3 "is running at site east" b site failover east --all --yes
expect 1 "did not shut down" a site switchover west --all --yes
check state_is a shop running
expect 0 "" b create shop memory=32M --disk 1M
expect 1 "the name shop is taken" a site switchover west shop --force --yes
check state_is a shop running
expect 0 "" b delete shop --all --yes

echo "# a switchover loses nothing, and the guests are replicated back"
scribble "$here" 2048 256
cp "$here" good.img
expect 0 "" a site switchover west --all --force --yes --json
result_is '[.guests[] | [.guest, .started]] | sort' '[["cold",false],["mysql",true],["shop",true]]'
same_file "$there" good.img
check state_is b shop running
check state_is b cold stopped
check is_no_guest a shop
! grep qemu.args b/far/vms/shop/guest.conf || fail "qemu.args has reached the other site"
expect 1 "" a start shop
scribble "$there" 4096 128
wait_until has_arrived a shop "$there"

echo "# failback"
scribble "$there" 8192 128
cp "$there" good.img
expect 0 "" b site failback east --force --yes --json
result_is '[.guests[].sent_bytes] | add < 262144' true
same_file "$here" good.img
check state_is a shop running
check is_no_guest b shop
grep -q qemu.args a/fast/vms/shop/guest.conf || fail "qemu.args did not come back"
expect 1 "no guest matches" a site failback west --force --yes

echo "# the first site dies"
expect 0 "" a site sync west shop
expect 0 "" a site sync west mysql
cut_link
scribble "$here" 12288 512
cp "$here" diverged.img
power_off a
mend_link
expect 0 "" b site failover east --all --yes --json
result_is '[.guests[] | [.guest, .started]]' '[["cold",null],["mysql",true],["shop",true]]'
same_file "$there" good.img
scribble "$there" 12544 512

echo "# it returns: its copies do not start, and what they had is kept"
: >a.log
power_on a fast
wait_until is_no_guest a shop
wait_until is_no_guest a mysql
grep -q site.demoted a.log || fail "no event"
! grep -E "QEMU [0-9]+ started" a.log || fail "a guest was started at a"
wait_until has_arrived a shop "$there"
kept=$(a site replicas west shop --json |
    jq -r '.replicas[0].points[] | select(.kind == "kept") | .snapshot')
same_file "$(replica a shop)/.snapshots/$kept/disk0.img" diverged.img
cp "$there" good.img
expect 0 "" b site failback east --force --yes
same_file "$here" good.img
same_file "a/fast/vms/shop/.snapshots/$kept/disk0.img" diverged.img
check state_is a shop running

echo "# a failover to an earlier point, while the sites cannot talk"
expect 0 "" a site sync west shop
point=$(b site replicas east shop --json | jq -r '.replicas[0].points[0].point')
scribble "$here" 1024 1024
expect 0 "" a site sync west shop
cut_link
expect 1 "has no point" b site failover east shop --at nope --yes
expect 0 "running" b site failover east shop --at "$point" --yes
same_file "$there" good.img
mend_link
is_told a site.superseded
check state_is a shop running
check no_alarm b site.superseded
same_file "$there" good.img
expect 0 "" a stop shop
! a start shop || fail "a superseded guest was started"
wait_until is_no_guest a shop
wait_until has_arrived a shop good.img
wait_until no_alarm a site.superseded

echo "# a site that was silent is still asked"
check state_is a mysql running
nft -f - <<RULES
table inet wan { chain in { type filter hook input priority 0; tcp dport $((port - 1)) drop; }; }
RULES
is_unreachable() { b site ls --json | jq -e '.sites[0].state == "unreachable"'; }
wait_until is_unreachable
nft delete table inet wan
expect 3 "is running at site east" b site failover east mysql --yes

echo "# a failover right after a switchover outranks it"
new_guest quick 8M
expect 0 "" a site unprotect west --all
expect 0 "handed over" a site switchover west quick --yes
expect 0 "" a site failover west quick --yes
expect 0 "" b site protect east quick
wait_until is_no_guest b quick
expect 0 "" a site protect west --all --rpo 5s
