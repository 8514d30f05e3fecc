#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest that a revert or a repair has put in doubt starts only by hand and keeps its backups,
# also after a power cycle, until it is accepted.  Nothing else is taken for a revert.
source "$(dirname "$0")/../rig/rig.sh"

memory_of() { echo "$1/var/lib/botella/visit-$(get .uuid on "$1" volume show "$2")"; }
is_refused() { cat "$dir"/?.log | grep "guest $1.*starts only by hand"; }
runs() { runs_on a "$1" || runs_on b "$1"; }
points() { get '.points | length' a backup ls --from "$dir/nas"; }

# doubts_are HOST TEXT: the alarms, as "GUEST:CAUSE ...".
doubts_are() {
    [[ $(get '[.alarm_details[] | select(.kind == "guest.in_doubt").values
        | "\(.guest):\(.cause)"] | unique | join(" ")' on "$1" status) == "$2" ]]
}

# has_no_doubt HOST LABEL: this has the mount write all notes that are due.
has_no_doubt() { assert '(.reverted | not) and .guests == []' on "$1" volume accept "$2" --yes; }

# snapshot LABEL: of a LUN that is in use.
snapshot() {
    kill -STOP "${running[mount-a-$1]}" "${running[mount-b-$1]}"
    cp --sparse=always "$1.lun" snapshot
    kill -CONT "${running[mount-a-$1]}" "${running[mount-b-$1]}"
}

# offline LABEL COMMAND...: runs it while no host has the volume mounted.
offline() {
    unmount_volume a "$1"
    unmount_volume b "$1"
    "${@:2}"
    mount_volume a "$1"
    mount_volume b "$1"
    wait_until shares "$1" a b
}

revert() { cp --sparse=always snapshot "$1.lun"; }

# repair BLOCK...: of the volume fast.
repair() {
    local block
    for block; do
        dd if=/dev/zero of=fast.lun bs=4096 seek="$block" count=1 conv=notrunc status=none
    done
    expect 1 "start only by hand" "$builddir/fsck.botella" -y "$dir/fast.lun"
}

case_revert_while_off() {
    running_guest a web --volume fast start=auto
    running_guest a gone --volume fast
    stopped_guest a idle --volume fast start=auto
    snapshot fast
    expect 0 "" a stop gone
    expect 0 "" a delete gone --yes
    expect 0 "" a stop web
    shut_down a
    shut_down b
    revert fast

    power_on a fast slow
    wait_until has_alarm a volume.reverted
    wait_until doubts_are a "gone:revert idle:revert web:revert"

    power_off a
    : >a.log
    power_on a fast slow
    wait_until is_refused web
    wait_until is_refused gone
    wait_until is_refused idle
    wait_until has_alarm a volume.reverted
    ! runs web || fail "web has started"
    ! runs gone || fail "the deleted guest has started"

    wait_until a stop gone
    wait_until a delete gone --yes
    assert '.reverted and ([.guests[].guest] | sort) == ["idle", "web"]' \
        a volume accept fast --yes
    wait_until no_alarm a volume.reverted
    wait_until runs web
    wait_until no_alarm a guest.down
    expect 0 "" a delete idle --yes

    # Host b knows of writes that the LUN lacks, and was off until now.
    power_on b fast slow
    wait_until shares fast a b
    has_no_doubt b fast
    expect 0 "" a stop web
    expect 0 "" a delete web --yes
}

case_repair() {
    mkdir nas
    stopped_guest a db --volume fast
    stopped_guest a shop --volume fast
    expect 0 "" a backup run db --to "$dir/nas"
    offline fast repair $(($(stat -c %i a/fast/vms/shop/guest.conf) + 1))
    wait_until doubts_are b "db:repair shop:repair"
    check no_alarm b volume.reverted
    assert .in_doubt b show db

    expect 0 "botella accept db" a backup run db --to "$dir/nas" --keep 1
    is "$(points)" 2

    # The doubt follows the guest and its copies.
    expect 0 "" a move db slow
    expect 0 "" a clone shop twin
    wait_until doubts_are b "db:repair shop:repair twin:repair"
    expect 0 "" a delete twin --yes
    expect 0 "" a restore db --from "$dir/nas" --replace
    wait_until doubts_are b "shop:repair"

    expect 0 "" b start shop --on b
    : >a.log
    power_off b
    wait_until is_refused shop
    assert '[.doubts[].cause] == ["repair"]' a accept shop
    expect 3 "not in doubt" a accept shop
    wait_until runs_on a shop

    expect 0 "" a backup run db --to "$dir/nas" --keep 1
    is "$(points)" 1
    expect 0 "" a stop shop
    for guest in db shop; do expect 0 "" a delete $guest --yes; done
    power_on b fast slow
    wait_until shares fast a b
    wait_until shares slow a b
}

case_disk_on_another_volume() {
    stopped_guest a tiered --volume fast
    expect 0 "" a disk add tiered 4M --on slow
    snapshot slow
    offline slow revert slow

    wait_until doubts_are a "tiered:revert"
    assert '[.guests[].guest] == ["tiered"]' b volume accept slow --yes
    wait_until doubts_are a ""
    expect 0 "" a delete tiered --yes
}

case_no_revert() {
    local memory uuid
    memory=$(memory_of a slow)
    uuid=${memory#*/visit-}

    # A host has crashed after it wrote to the LUN, and before it wrote to its own disk.
    cp "$memory" earlier
    offline slow true
    offline slow cp earlier "$memory"
    has_no_doubt a slow

    offline slow truncate -s 7 "$memory"
    has_no_doubt a slow

    offline slow "$builddir/mkfs.botella" -q -f -L slow -U "$uuid" --profile fast "$dir/slow.lun"
    has_no_doubt a slow

    snapshot slow
    offline slow replace_by_copy
    has_no_doubt a slow
}

replace_by_copy() {
    mv snapshot slow.lun
    expect 0 "" a volume resign "$dir/slow.lun" --replace --yes
}

rig_profile=fast
cluster lab a b
volume fast a b --size 512M
volume slow a b --size 512M
run_cases
