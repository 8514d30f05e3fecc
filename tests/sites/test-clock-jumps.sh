#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A clock that jumps and returns deletes no point and stops no retention.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
need faketime openssl
two_sites
pair_sites
new_guest web 1M
mkdir target

# set_clock HOST OFFSET: of its botellad and the workers.
set_clock() {
    kill_hard "$1"
    start_daemon "$1" with_clock "$2"
}
# still_has EARLIER LISTER
still_has() {
    [[ -z $(comm -23 <(sort <<<"$1") <("$2" | sort)) ]] || fail "$2 has lost some of: $1"
}

echo "the points of a replica"
points() { b site replicas east web --json | jq -r '.replicas[0].points[].snapshot'; }
cycle() {
    set_clock b "$1"
    scribble a/fast/vms/web/disk0.img 64 4
    wait_until a site sync west web
}
wait_until a site protect west web --rpo 24h
wait_until a site sync west web
for hour in 1 2 3 4 5; do cycle +${hour}h; done
before=$(points)
cycle +365d
still_has "$before" points
for hour in 6 7 8 9 10; do
    cycle +${hour}h
    before+=$'\n'$(points | sed -n 1p)
done
still_has "$before" points
for day in 40 80 120; do cycle +${day}d; done
(($(points | wc -l) == 3)) || fail "old points do not expire"
expect 0 "" a site unprotect west web

echo "backups, the recycle bin and the history"
backups() { find target -name manifest.json; }
back_up() {
    set_clock a "$1"
    wait_until a backup run web --to "$dir/target" --keep daily=3
}
new_guest gone 1M
expect 0 "" a delete gone --all --yes
for day in 0 1 2; do back_up +${day}d; done
before=$(backups)
back_up +4000d
expect 0 "" a host renew a
back_up +2d
still_has "$before" backups
expect 0 "" a undelete gone
expect 0 "site.sync" a history tasks --limit 1000
check openssl verify -CAfile a/etc/botella/pki/{ca,host}.crt
for day in 3 4 5; do back_up +${day}d; done
(($(backups | wc -l) == 3)) || fail "old backups do not expire"

echo "a snapshot job"
taken() { a snapshot ls web --json | jq -r '.[] | select(.job) | .snapshot'; }
take() {
    unmount_volume a fast
    mount_lun a fast with_clock "$1"
    set_clock a "$1"
    wait_until state_is a web stopped
    expect 0 "" a job run often
}
expect 0 "" a job create often snapshot=disks schedule=manual guests=web keep=2
take +365d
take +366d
take +6d
before=$(taken | sed -n 1p)
take +7d
still_has "$before" taken
(($(taken | wc -l) == 2)) || fail "snapshots of the future do not expire"
