#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# delete, undelete and the bin verbs on two hosts.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/bin/common.sh"
start_hosts 1G

case_round_trip() {
    new_guest web
    expect 0 "" a snapshot create web s1
    add_far_disk web
    expect 0 "" a start web
    expect 3 "" b delete web --yes
    expect 0 "" a stop web
    expect 0 "recycle bin" b delete web --yes
    [[ ! -e $far && ! -e a/one/vms/web ]] || fail "files are left"
    expect 0 whole a bin ls
    expect 0 "" a bin ls --json
    is "$(field '.entries[] | .uuid, .whole, .used_bytes >= 2097152')" "$uuid true true" "the entry"
    expect 0 "" a create web memory=64M --volume one
    expect 1 "name web is taken" b undelete web
    expect 2 "cannot be a guest's name" b undelete web --as ../x
    expect 0 "old: undeleted" b undelete "$uuid" --as old
    is "$(a list --json | jq -r '.[] | select(.name == "old").uuid')" "$uuid" "its UUID"
    holds_data a/one/vms/old/disk0.img
    holds_data "$far"
    expect 0 s1 a snapshot ls old
    expect 0 "" a start old
    expect 0 "" a stop old
    expect 0 "" a delete old --purge --yes
    expect 1 "not in the recycle bin" a undelete old
    is "$(find a/{one,two}/.recycle a/two/disks -mindepth 1)" "" "left after a purge"
    wait_until has_event "guest web: moved to the recycle bin"
    wait_until has_event "guest old: undeleted"
}

case_same_name_or_uuid() {
    new_guest twice
    expect 0 "" a delete twice --yes
    new_guest twice
    cp -a a/one/vms/twice a/one/saved
    expect 0 "" a delete twice --yes
    expect 3 "2 entries match" a bin purge twice --yes
    expect 2 "either" a bin purge --yes
    expect 0 "would be purged" a bin purge --all --dry-run
    mv a/one/saved a/one/vms/twice
    expect 1 "has the same UUID" b undelete twice --as other
    rm -r a/one/vms/twice
    expect 0 "$uuid" b undelete twice --json
}

case_kept_files() {
    new_guest kept
    expect 0 "" a delete kept --keep-disks --yes
    holds_data "$near"
    expect 0 "" a undelete kept
    expect 0 kept b list
    echo note >a/one/vms/kept/note
    expect 0 "vms/kept/note" a delete kept --yes
    expect 0 "" b undelete kept
    holds_data "$near"
    is "$(<a/one/vms/kept/note)" note "the file that was left"
}

case_linked_clone() {
    new_guest gold
    expect 0 "" a template gold
    expect 0 "" a create child --from gold
    expect 0 "" a delete gold --yes
    expect 0 "" a volume df one --json
    is "$(field '.[0] | .bin_bytes - .bin_reclaimable_bytes')" 1048576 "kept by the clone"
    expect 0 purged b bin purge gold --yes
    holds_data b/one/vms/child/disk0.img
}

case_race() {
    local round undeleted purged
    for round in 1 2 3 4; do
        new_guest "race$round"
        add_far_disk "race$round"
        expect 0 "" a delete "race$round" --yes
        if ((round % 2)); then set -- a b; else set -- b a; fi
        "$1" undelete "$uuid" &
        "$2" bin purge "$uuid" --yes && purged=1 || purged=0
        wait $! && undeleted=1 || undeleted=0
        is $((purged + undeleted)) 1 "winners"
        ((purged)) || { holds_data "$near" && holds_data "$far"; }
        is "$(in_bin)" "" "the bin"
    done
}

case_rights() {
    local token
    token=$(a token create user --json | jq -r .token)
    new_guest mine
    new_guest seen tags=shown
    new_guest hidden
    expect 0 "" a grant add token:user owner --guest mine
    expect 0 "" a grant add token:user viewer --tag shown
    BOTELLA_TOKEN=$token expect 0 "" a delete mine --yes
    expect 0 "" a delete seen --yes
    expect 0 "" a delete hidden --yes
    BOTELLA_TOKEN=$token expect 0 "" b bin ls --json
    is "$(field '.entries[].guest')" "mine seen" "what the user sees"
    BOTELLA_TOKEN=$token expect 3 "permission denied" b undelete seen
    BOTELLA_TOKEN=$token expect 3 "permission denied" b bin purge hidden --yes
    BOTELLA_TOKEN=$token expect 3 "permission denied" b bin retention 1d
    BOTELLA_TOKEN=$token expect 0 "" b undelete mine
    BOTELLA_TOKEN=$token expect 0 "" a delete mine --yes
    BOTELLA_TOKEN=$token expect 0 "" a bin purge --all --yes
    is "$(in_bin)" "seen hidden" "after the user's purge"
}

case_retention() {
    local wrong
    expect 0 "volume one: 7 d" a bin ls
    for wrong in 7 1.5 soon 4000d 5ms; do expect 2 "retention time" a bin retention "$wrong"; done
    new_guest brief
    expect 0 "" a delete brief --yes
    expect 0 "" b bin retention 1s --volume one
    wait_until has_event "guest brief: purged from the recycle bin after its retention time"
    is "$(in_bin)" "" "the bin"
    expect 0 "volume two: 30 d" a bin retention 30d
}

lacks_two() { ! has_volume b b two; }
case_unmounted_volume() {
    new_guest split
    add_far_disk split
    unmount_volume b two
    rmdir b/two
    wait_until lacks_two
    expect 1 "volume two is not mounted" b delete split --yes
    expect 0 "" a delete split --yes
    expect 1 "volume two, which is not mounted" b undelete split
    expect 1 "volume two, which is not mounted" b bin purge split --yes
    expect 1 "repeat with --volume" b bin retention 30d
    mount_volume b two
    expect 0 "" b undelete split
    holds_data "$far"
}

run_cases round_trip same_name_or_uuid kept_files linked_clone race rights retention \
    unmounted_volume
