#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Backups of a guest whose disks are moved, deleted, or on another volume.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
mkdir nas
cluster bottle a --zone dmz --profile fast
volume fast a

echo "# the base snapshot moves with its disk, and does not keep it from being deleted"
volume slow a
expect 0 "" a create two memory=64M --disk 1M --volume fast
for n in 1 2; do expect 0 "" a disk add two 1M; done
for n in 0 1 2; do scribble a/fast/vms/two/disk$n.img 0 128; done
expect 0 "" a start two
expect 0 "" a backup run two --to nas
expect 0 "" a disk move two 1 slow
expect 0 "" a backup run two --to nas --json
result_is '.guests[0] | [.kind, (.read_bytes / 65536 | floor), .warnings]' '["incremental",0,[]]'
moved=$(echo a/slow/disks/*/disk1.img)
scribble "$moved" 512 64
expect 0 "" a backup run two --to nas --json
result_is '.guests[0] | [.consistency, (.read_bytes / 65536 | floor)]' '["crash-consistent",1]'
[[ $(a snapshot ls "$dir/$moved" --json | jq length) == 1 ]] || fail "a snapshot is left"
expect 0 "" a show two --json
result_is .state '"running"'
expect 0 "disk.1 was on volume slow" a restore two --from nas --as check
same_file a/fast/vms/check/disk1.img "$moved"
! grep -q slow a/fast/vms/check/guest.conf || fail "the copy would share the disk"
expect 0 "" a delete check --all --yes
expect 0 "" a disk move two 1 fast
expect 0 "" a stop two
expect 0 "and deleted" a disk remove two 2 --delete
expect 0 "" a backup run two --to nas --json
result_is '.guests[0] | [.kind, (.read_bytes / 65536 | floor)]' '["incremental",0]'
expect 0 "" a restore two --from nas --as check
for n in 0 1; do same_file a/fast/vms/{two,check}/disk$n.img; done
expect 0 "" a delete check --all --yes
expect 0 "" a snapshot create two mine
expect 0 "" a move two slow
[[ ! -e a/fast/vms/two ]] || fail "the move has left files"
expect 0 "" a backup run two --to nas --json
result_is '.guests[0] | [.kind, (.read_bytes / 65536 | floor)]' '["incremental",0]'
expect 0 "" a delete two --all --yes

echo "# a move during the backup's pause does not leave the guest paused"
expect 0 "" a create two memory=64M --disk 1M --volume fast
expect 0 "" a disk add two 1M
expect 0 "" a start two
for round in {0..15}; do
    expect 0 "" a disk move two 1 slow
    move=(disk move two 1 fast)
    ((round % 2)) || move=(move two slow)
    a backup run two --to nas >backup.log 2>&1 &
    running[backup]=$!
    sleep "$(printf 0.%03d $((round * 8)))"
    a "${move[@]}" >move.log 2>&1 || : # either may be refused
    wait "${running[backup]}" || :
    unset "running[backup]"
    expect 0 "" a show two --json
    result_is .state '"running"'
    [[ -e a/fast/vms/two/guest.conf ]] || expect 0 "" a move two fast
    [[ -e a/fast/vms/two/disk1.img ]] || expect 0 "" a disk move two 1 fast
done
