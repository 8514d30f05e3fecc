#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host dies with a destroyed journal.  Its guest fails over by the twin.  If that is destroyed
# too, the host is recovered all the same, and only its guests are in doubt.
source "$(dirname "$0")/../rig/rig.sh"

# number_at LABEL OFFSET: 8 bytes of the LUN.
number_at() { echo $(($(od -An -td8 -N8 -j "$2" "$1.lun"))); }

# destroy LABEL OFFSET
destroy() { dd if=/dev/zero of="$1.lun" bs=1M seek=$(($2 >> 20)) count=4 conv=notrunc status=none; }

doubted_are() {
    [[ $(get '[.alarm_details[] | select(.kind == "guest.in_doubt").values
        | "\(.guest):\(.cause)"] | unique | join(" ")' a status) == "$1" ]]
}

is_decided() { runs_on a web || grep "guest web.*starts only by hand" a.log; }

# find_rings LABEL: sets slot, journal and twin to those of b.
find_rings() {
    local position
    slot=0
    [[ $(get .state.host b volume debug "$dir/$1.lun" SLOT 0) == b ]] || slot=1
    journal=$(get .state.journal_offset b volume debug "$dir/$1.lun" SLOT $slot)
    position=$(number_at "$1" $((journal + 72)))
    twin=$(number_at "$1" $((journal + 4096 + position % (1023 * 4096) + 144)))
    ((twin > 0)) || fail "the journal has no twin"
}

# write_and_die: nobody recovers b before a is back.
write_and_die() {
    local end
    shut_down a
    scribble b/fast/vms/web/disk0.img 0 1024
    sync b/fast/vms/web/disk0.img
    cp b/fast/vms/web/disk0.img flushed
    find_rings fast
    power_off b

    end=$(number_at fast $(((3 << 20) + slot * 4096 + 32)))
    ((end < 0)) || fail "the BEAT does not name the journal's end"
}

lose_both_rings() {
    write_and_die
    destroy fast "$journal"
    destroy fast "$twin"
}

return_to_b() {
    power_on b fast
    wait_until shares fast a b
    expect 0 "" a stop web
    expect 0 "" b start web --on b
}

case_one_ring() {
    write_and_die
    destroy fast "$journal"
    power_on a fast
    wait_until runs_on a web
    same_file flushed a/fast/vms/web/disk0.img
    check doubted_are ""
    return_to_b
}

case_both_rings() {
    lose_both_rings
    power_on a fast
    wait_until doubted_are web:journal
    expect 0 "" a start mail
    ! runs_on a web || fail "a guest in doubt has started by itself"

    expect 0 "" a accept web
    wait_until runs_on a web

    # As the manual advises.
    expect 0 "" a stop mail
    expect 0 "" a stop web
    shut_down a
    "$builddir/fsck.botella" -y "$dir/fast.lun" || is $? 1
    power_on a fast
    assert '.guests == []' a volume accept fast --yes
    expect 0 "" a start web
    return_to_b
}

# Checksums cannot show that writes are lost, so the cause must not be one that a scrub ends.
case_recovered_by_fsck() {
    lose_both_rings
    expect 1 "" "$builddir/fsck.botella" -y "$dir/fast.lun"
    power_on a fast
    assert 'any(.doubts[]; .cause == "journal")' a accept web
    expect 0 "" a volume accept fast --yes
    wait_until runs_on a web
    return_to_b
}

# The guest's own volume recovers the host first.
case_disk_on_another_volume() {
    local disk
    volume slow a b --size 512M --profile safe
    expect 0 "" b disk add web 4M --on slow
    disk=$(echo b/slow/disks/*/disk1.img)
    stat "a/${disk#b/}" # brings its folder and its inode home
    find_rings slow
    scribble "$disk" 0 1024
    destroy slow "$journal"
    destroy slow "$twin"
    : >a.log
    power_off b

    wait_until is_decided
    ! runs_on a web || fail "a guest in doubt has started by itself"
    wait_until doubted_are web:journal
}

# The recovery of b has freed its twin.
case_no_room_for_a_twin() {
    local step size=0
    touch a/fast/filler
    for step in 64 8 1; do
        while fallocate -o "${size}M" -l "${step}M" a/fast/filler; do size=$((size + step)); done
    done
    power_on b fast
    wait_until holds '(.metadata_mirror | not) and .one_copy.reason == "journal"' \
        b volume show fast
    expect 0 "one copy of this host's journal" b volume show fast

    rm a/fast/filler
    wait_until holds .metadata_mirror b volume show fast
}

rig_profile=fast
cluster lab a b
volume fast a b --size 512M
stopped_guest a mail --volume fast
running_guest b web --volume fast
run_cases one_ring both_rings recovered_by_fsck disk_on_another_volume no_room_for_a_twin
