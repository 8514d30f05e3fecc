#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A switchover finds its obstacles before it shuts a guest down, its dry run finds the same ones,
# and both sites show whether a replica could start.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
two_sites
pair_sites
add_bridges lan

qemus() { cat {a,b}/run/botella/guests/*/state.json 2>/dev/null | jq -s 'map(.pid) | sort'; }
# refused CODE TEXT HOST COMMAND...: with and without --dry-run, and no guest is shut down.
refused() {
    local before
    before=$(qemus || true)
    expect "$1" "$2" "${@:3}" --dry-run
    expect "$1" "$2" "${@:3}" --yes
    [[ $(qemus || true) == "$before" ]] || fail "a guest was shut down: ${*:3}"
}
verdict_is() {
    # shellcheck disable=SC2016 # variables of jq
    local query='any(.guest == $name and .startable == $is and (.obstacle // "" | contains($why)))'
    local args=(-e --arg name "$1" --arg is "$2" --arg why "${3-}")
    a site status --json | jq "${args[@]}" ".guests | $query" &&
        b site replicas east --json | jq "${args[@]}" ".replicas | $query"
}

new_guest portal 4M nic.0.network=lan
new_guest ledger 4M
expect 0 "" a start portal
expect 0 "" a start ledger

echo "# the other site's refusals"
refused 3 "switchover=yes" a site switchover west portal ledger --force
expect 0 "" a site set west switchover=yes
expect 0 "" b site set east switchover=yes networks=lan:absent
refused 3 "nic.0 (network absent)" a site switchover west portal ledger --force
check grep -q "ledger: FAILED: it stays here, because guest portal does" last.out
expect 0 "" b site set east networks=
expect 0 "" b host capacity b 48M
expect 0 "would be handed over" a site switchover west portal --dry-run
refused 3 "no host has enough memory left" a site switchover west portal ledger --force
expect 0 "" b host capacity b auto
expect 0 "" b create ledger memory=32M --disk 1M --volume far
refused 1 "the name ledger is taken" a site switchover west portal ledger --force
expect 0 "" b delete ledger --purge --yes
expect 0 "No replicas" b site replicas east

echo "# this site's refusals"
expect 0 "" a pause ledger
refused 3 "it is paused" a site switchover west portal ledger
expect 0 "" a suspend ledger
refused 3 "it is suspended" a site switchover west portal ledger
expect 0 "its memory is discarded" a site switchover west portal ledger --force --dry-run
expect 0 "" a resume ledger

echo "# the verdict at both sites"
expect 0 "" a site protect west --all --rpo 5s
wait_until verdict_is portal yes
expect 0 "would be a guest here" b site failover east --all --force --dry-run
expect 3 "is running at site east" b site failover east --all --dry-run
expect 0 "" b site set east networks=lan:absent
wait_until verdict_is portal no "network absent"
is_told a site.cannot_start
check verdict_is ledger yes
expect 3 "network absent" b site failover east portal --force --dry-run
expect 0 "warning: it could not start" b site failover east portal --force --no-start --dry-run
check is_no_guest b portal
cut_link
wait_until eval 'a site status --json | jq -e "all(.guests[]; .startable == \"unknown\")"'
mend_link
wait_until is_connected a

echo "# a stopped guest goes with a warning, a suspended one by force"
expect 0 "" a stop portal
expect 0 "" a suspend ledger
expect 0 "warning: it could not start" a site switchover west portal ledger --force --yes
check state_is b ledger stopped
! compgen -G "a/fast/.replicas/west/*/.snapshot-*.memory" || fail "the saved memory is kept"
wait_until no_alarm a site.cannot_start
expect 0 "" b site failback east --yes

echo "# what stayed at home is missing on the return"
volume slow a
truncate -s 1M cd.iso
expect 0 "" a disk add ledger 1M --on slow
expect 0 "" a set ledger disk.1.backup=no "cdrom.0.file=$dir/cd.iso"
expect 0 "" a site switchover west ledger --yes
expect 0 "" b start ledger
for file in cd.iso a/slow/disks/*/disk1.img; do
    mv "$file" "$file.away"
    refused 3 "${file##*/}" b site failback east --force
    mv "$file.away" "$file"
done
expect 0 "" b disk add ledger 1M # the disk at home then gets another name
expect 0 "" b site failback east --force --yes
check state_is a ledger running

echo "# a kernel that is not taken along"
expect 0 "" a set portal "boot.kernel=$dir/cd.iso"
wait_until verdict_is portal no "paths=DIR"
expect 0 "" a set portal boot.kernel=

echo "# on several hosts, each guest starts where it was found to fit"
join_host b2
power_on b2 far
expect 0 "" b host capacity b 80M
expect 0 "" b host capacity b2 40M
expect 0 "" a set portal memory=64M nic.0.network=
expect 0 "" a start portal
wait_until a site switchover west ledger portal --dry-run

echo "# the listener follows the changes of another host, and keeps its connections"
listener() { # a child has the socket for a moment after its fork
    ss -Hltnp "src ${address_of[b]}:$((port - 1))" | grep -oP 'pid=\K\d+' | sort -n | sed q
}
lacks_room() { [[ $(a site switchover west ledger portal --dry-run 2>&1) == *"together with"* ]]; }
before=$(listener)
expect 0 "" b host maintenance b2 on
wait_until lacks_room
expect 0 "" b host maintenance b2 off
wait_until a site switchover west ledger portal --dry-run
is "$(listener)" "$before"
expect 0 "" a site switchover west ledger portal --force --yes
expect 0 "" b list --json
result_is 'map([.name, .host]) | sort' '[["ledger","b2"],["portal","b"]]'
echo ok
