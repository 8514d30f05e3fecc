#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What two sites must keep (S8, S10, S11 in docs/design.md).  Each case has a guest $g of its own,
# with one point at the other site.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
two_sites
pair_sites

cycle() {
    scribble "$disk" 64 4
    wait_until a site sync west "$g"
}

before_case() {
    g=$1 disk=a/fast/vms/$1/disk0.img
    new_guest "$g" 1M
    wait_until a site protect west "$g" --rpo 24h
    cycle
}

case_replica() {
    local copy
    copy=$(replica b "$g")/disk0.img
    cp "$disk" before.img
    scribble "$disk" 64 4
    expect 3 "in use" a site sync west "$g" 7<>"$copy"
    same_file "$copy" before.img

    expect 3 "it holds replicas" b volume retire far --yes
}

case_demote() {
    check a start "$g"
    expect 3 "it is running" a site demote west "$g" --yes
    check a stop "$g"
    expect 3 "in use" a site demote west "$g" --yes 7<>"$disk"

    scribble "$disk" 64 4
    cp "$disk" last.img
    expect 0 "" a site demote west "$g" --yes
    same_file "$(newest a "$g")" last.img
}

# Makes the replica's points ten days older.
age_points() {
    local file
    for file in "$(replica b "$g")"/.snapshot-*.json; do
        jq '(.. | objects | select(.clock_ms).clock_ms) -= 10 * 86400000' "$file" >aged
        cp aged "$file"
    done
}
has_expired() { cycle && [[ ! -e $1 ]]; }

# Host c may change the retention, and has no volume on which b would see that.
case_absent_manager() {
    local first
    first=$(newest b "$g")
    mkdir nas
    stopped_guest b db
    check b job create j schedule=manual guests=db "to=$dir/nas" keep=1
    check b job run j
    add_host c --zone other
    check b zone manager c on
    stop_daemon b
    stop_daemon c
    start_daemon b

    wait_until state_is b db stopped
    expect 0 "host c cannot be reached" b job run j
    is "$(find nas -name manifest.json | wc -l)" 2 "restore points"
    for _ in 1 2 3; do
        age_points
        cycle
    done
    check cat "$first"

    start_daemon c
    wait_until has_expired "$first"
    check b job run j
    is "$(find nas -name manifest.json | wc -l)" 1 "restore points"
}

# stores HOST TEXT
stores() { grep -rqsF -D skip -e "$2" "$1"/{etc,run,var}; }
lacks() { ! stores "$@"; }

# Host d has another zone, so it holds the key of the site's backups only while it is a manager.
case_secrets() {
    local key=passphrase-of-east
    check a target add own "$dir/own" --zone dmz --key-file "$(secret_file key $key)"
    via=a add_host d --zone other
    check a target add public "$dir/public" --all-hosts
    wait_until stores d "$dir/public"
    check lacks d $key
    expect 1 "" grep "dropping a setting" d.log

    check a zone manager d on
    wait_until stores d $key
    check a zone manager d off
    wait_until lacks d $key

    check a zone manager d on
    wait_until stores d $key
    unset "vital[d]"
    wait_until on d leave --yes
    wait "${running[d]}"
    unset "running[d]"
    check lacks d $key
}

run_cases replica demote absent_manager secrets
