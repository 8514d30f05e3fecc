#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The pool below a thin LUN fills up during a verb.  The verb may wait for room; if it fails, the
# guest is as before, or a repetition completes it.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
cluster bottle a --zone dmz --profile fast
mkdir pool target
mount -t tmpfs -o size=256M none pool
ln -s pool/thin.lun thin.lun
for volume in fast thin; do
    volume $volume a
done

refusals() { grep -c 'writes wait until its pool is extended' mount-a-thin.log || true; }
has_ended_or_waits() { ! kill -0 "$1" || (($(refusals) > $2)); }
# squeezed VERB...: the pool has 1 MiB left, until the verb ends or the volume waits for room.
squeezed() {
    local before status=0 used
    before=$(refusals)
    used=$(df -k --output=used pool | tail -n 1)
    mount -o "remount,size=$((used + 1024))k" pool
    a "$@" >last.out 2>&1 &
    wait_until has_ended_or_waits $! "$before"
    mount -o remount,size=256M pool
    wait $! || status=$?
    echo "$*: exit code $status: $(<last.out)"
    ((status == 0)) || grep -Eqi 'no space|full' last.out || fail "it does not name the cause"
    return $status
}

new_guest g 16M
scribble a/fast/vms/g/disk0.img 0 16384
cp a/fast/vms/g/disk0.img old.img
expect 0 "" a backup run g --to "$dir/target"
disk=a/thin/vms/g/disk0.img

if ! squeezed move g thin; then
    same_file a/fast/vms/g/disk0.img old.img
    check test ! -e a/thin/vms/g
    expect 0 "" a move g thin
fi
same_file $disk old.img

if squeezed restore g --from "$dir/target" --as copy --volume thin; then
    same_file a/thin/vms/copy/disk0.img old.img
else
    check test ! -e a/thin/vms/copy
fi

expect 0 "" a snapshot create g old
fallocate -p -l 16M $disk
squeezed rollback g old --yes || fail "a rollback to the newest snapshot needs no data written"
same_file $disk old.img

fallocate -p -l 16M $disk
expect 0 "" a snapshot create g empty
if ! squeezed rollback g old --yes; then
    check cmp -n 16M $disk /dev/zero
    expect 0 "" a rollback g old --yes
fi
same_file $disk old.img

squeezed snapshot delete g empty || fail "a snapshot cannot be deleted"
squeezed move g fast || fail "the guest cannot leave"
same_file a/fast/vms/g/disk0.img old.img
unmount_volume a thin
expect 0 "" "$builddir/fsck.botella" -n thin.lun
