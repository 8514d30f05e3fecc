#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The recycle bin gives way to writes, oldest first and no further than needed.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/bin/common.sh"
need socat setfattr
start_hosts 512M

# write FILE MIB
write() { dd if=/dev/zero of="$1" bs=1M count="$2" oflag=direct conv=fsync status=none; }
# Leaves no space for data on either host.  The bin must be empty.
fill_volume() {
    local host
    for host in a b; do expect 1 "No space" fallocate -l 1G "$host/$1/filler-$host"; done
}

# Guests g1 to g3 of 24 MiB each, deleted from a volume that is full.
fill_bin() {
    local name
    rm -f a/one/filler-* a/one/new*
    for name in g1 g2 g3; do
        new_guest "$name"
        fallocate -l 24M "$near"
        expect 0 "" a snapshot create "$name" s1
    done
    fill_volume one
    for name in g1 g2 g3; do expect 0 "recycle bin" a delete "$name" --yes; done
    is "$(in_bin)" "g1 g2 g3" "the bin of the full volume"
}

has_no_space_alarm() { ! grep -q "% full" <(a status); }
frees_nothing() { a volume df one --json | jq -e '.[0].freeing == 0'; }

case_oldest_first() {
    fill_bin
    wait_until has_no_space_alarm
    expect 1 "No space" fallocate -l 1G b/one/new0
    is "$(in_bin)" "g1 g2 g3" "after a hopeless preallocation"
    write b/one/new1 12
    is "$(in_bin)" "g2 g3" "after a write"
    wait_until has_event "guest g1: purged from the recycle bin, as the volume needs the space"
    fallocate -l 24M a/one/new2
    is "$(in_bin)" "g3" "after a preallocation"
    wait_until frees_nothing # although the kernel still knows the purged folders
    expect 0 "" b undelete g3
    holds_data "$near"
    expect 1 "No space" write a/one/new3 64
    expect 0 "" b delete g3 --purge --yes
    write a/one/new4 12
}

case_two_writers_without_botellad() {
    fill_bin
    kill_hard a
    kill_hard b
    write a/one/new1 17 &
    write b/one/new2 17
    wait $!
    start_daemon a
    start_daemon b
    wait_until has_volume a a one
    wait_until has_volume b b one
    is "$(in_bin)" "g3" "after both writes"
}

case_vhost_user() {
    truncate -s 8M b/one/served
    fill_bin
    jq -nc --arg socket "$dir/disk.sock" '{id: 1, call: "disk.serve",
        args: {guest: "none", path: "served", $socket, user: 0, serial: "s", tell_errors: true}}' |
        socat -t 5 - UNIX:b/run/botella/volume-one.sock,shut-none
    wait_until test -S disk.sock
    expect 0 "" "$builddir/bench/vhost-load" -w -b 1048576 -d 8 -t 3 disk.sock
    is "$(in_bin)" "g2 g3" "after a guest's writes"
}

case_new_files() {
    fill_bin
    mkdir b/one/many
    touch b/one/many/{1..2000} # more than the space that is kept for small files
    is "$(in_bin)" "g2 g3" "after 2000 new files"
    rm -r b/one/many
}

case_space_checks() {
    expect 0 "" a create mover memory=64M --disk 24M --volume two
    head -c 11M /dev/urandom | cat data - >image
    cat image image >a/two/vms/mover/disk0.img
    fill_bin
    expect 0 "" a iso add image new.iso --volume one 7<>"$(echo b/one/.recycle/1-*/guest/d*)"
    is "$(in_bin)" "g1 g3" "with the oldest entry in use"
    expect 0 "" a move mover one
    is "$(in_bin)" "g3" "after the move"
}

# An undelete has claimed the oldest entry.  No botellad runs, as it would complete that.
case_claimed() {
    local entry
    fill_bin
    stop_daemon a
    stop_daemon b
    entry=$(printf '%s\n' a/one/.recycle/*.entry | sort -V | sed -n 1p)
    setfattr -n user.botella.claim -v open "$entry"

    write b/one/new1 12
    check test -e "${entry%.entry}/guest/disk0.img"

    setfattr -x user.botella.claim "$entry"
    start_daemon a
    start_daemon b
    wait_until shares one a b
    is "$(in_bin)" "g1 g3" "with the oldest entry claimed"
}

case_half_purged() {
    rm -f a/one/filler-*
    new_guest half
    add_far_disk half
    fallocate -l 16M "$far"
    fill_volume two
    expect 0 "" a delete half --yes
    write b/two/new 8
    expect 3 "its files on volume two were purged" a undelete half
    expect 0 "" a bin ls --json
    is "$(field '.entries[].whole')" false "the entry"
}

# The hosts ask each other for the groups that hold the reserve.
case_both_out_of_space() {
    local host size writers=()
    rm -f a/one/filler-* a/one/new*
    new_guest calm
    fill_volume one
    for host in a b; do
        (for _ in 1 2 3; do write "$host/one/new-$host" 64 2>/dev/null && exit 1; done; exit 0) &
        writers+=($!)
    done
    for size in 32 48 64; do
        for host in a b; do expect 0 "" "$host" set calm "memory=${size}M" "tags=$host"; done
    done
    for host in "${writers[@]}"; do wait "$host" || fail "a full volume has taken 64 MiB"; done
}

run_cases oldest_first two_writers_without_botellad vhost_user new_files space_checks half_purged \
    claimed both_out_of_space

rm -f a/one/filler-*
new_guest last
expect 0 "" a start last
expect 0 "" a stop last
expect 0 "" a delete last --yes
for volume in one two; do
    unmount_volume a "$volume"
    unmount_volume b "$volume"
    expect 0 "" "$builddir/fsck.botella" -n "$volume.lun"
done
