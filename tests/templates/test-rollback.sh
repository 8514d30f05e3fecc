#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A rollback brings back the machine, keeps its administration, and says what it has changed.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/templates/definitions.sh"

write() { printf %s "$2" | dd of="$1" conv=notrunc,fsync status=none; }

case_administration() {
    new o tags=old owner=past start=auto
    expect 0 "" a snapshot create o s1
    expect 0 "" b set o tags=new owner=present start= apart=other memory=64M disk.0.backup=no
    expect 0 "" b rename o o2
    echo "# a note" >>"$(conf o2)"
    sed 's/64M/32M/' "$(conf o2)" >"$dir/expected"
    expect 0 "" a rollback o2 s1 --yes
    diff -I ^genid "$dir/expected" "$(conf o2)" ||
        fail "more than the machine was rolled back"
    grep -q "memory: 64M -> 32M" "$dir/last.out" || fail "the change is not reported"
    expect 0 "" a clone o2 o3 --snapshot s1
    is "$(value o3 tags) $(value o3 owner)" "new present" "administration of a clone"
    echo "memroy = 1G" >>"$(conf o2)"
    expect 0 "memroy: 1G -> (not set)" a rollback o2 s1 --yes
    diff -I ^genid "$dir/expected" "$(conf o2)" ||
        fail "an invalid definition has lost its administration"
}

case_template() {
    new t
    expect 0 "" a snapshot create t s1
    expect 0 "" a template t
    expect 0 "" a rollback t s1 --yes
    expect 3 template a start t
}

case_added_disk() {
    local image
    new n
    expect 0 "" a snapshot create n s1
    expect 0 "" a disk add n 1M --on cold
    image=$dir/a/cold/disks/$(value n uuid)/disk1.img
    write "$image" kept
    expect 0 "would be detached" a rollback n s1 --dry-run
    is "$(value n disk.1.file)" disk1.img "after a dry run"
    expect 0 "botella disk add n --file disk1.img --on cold" a rollback n s1 --yes
    expect 0 "" a disk add n --file disk1.img --on cold
    is "$(head -c 4 "$image")" kept "the added disk"
}

case_moved_and_removed() {
    new p
    expect 0 "" a disk add p 1M --on cold
    expect 0 "" a disk add p 1M --on cold
    expect 0 "" a snapshot create p s1 --partial
    expect 0 "" a disk move p 1 here
    expect 0 "" a disk remove p 2 --delete
    expect 0 "" a rollback p s1 --yes
    grep -q "disk.1 .* keeps its present content" "$dir/last.out" || fail "disk.1 is not mentioned"
    reports '[[0,null],[1,null]]' '[.disks[] | [.number, .missing]]' a show p
}

case_disk_in_use() {
    new u
    expect 0 "" a disk add u 1M
    expect 0 "" a snapshot create u s1
    expect 0 "" a set u memory=64M
    write "$dir/a/here/vms/u/disk0.img" new
    exec 8<>"$dir/b/here/vms/u/disk1.img"
    printf new >&8
    sync "$dir/b/here/vms/u/disk1.img"
    ! a rollback u s1 --yes 2>"$dir/last.err" || fail "rolled back under a writer"
    exec 8>&-
    grep -q "disk1.img.*beta" "$dir/last.err" || fail "the user of the disk is not named"
    is "$(head -qc 3 "$dir"/a/here/vms/u/disk?.img) $(value u memory)" "newnew 64M" contents
}

run_cases
