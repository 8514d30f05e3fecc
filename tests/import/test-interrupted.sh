#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Imports and exports that cannot finish, and the privileges of qemu-img while it works.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/common.sh"
need pgrep
cluster bottle a=alpha --zone here
volume data a --size 256M --slots 2

# The converter of this test, stopped in the middle of its work.
freeze() {
    wait_until pgrep -f "^qemu-img convert.*$dir/"
    converter=$(pgrep -f "^qemu-img convert.*$dir/")
    kill -STOP "$converter"
}
begin_task() {
    task=$(a "$@" --no-wait --json | jq -r .task)
    freeze
}
is_gone() { [[ ! -e /proc/$1/root ]]; }
left_nothing() {
    wait_until is_gone "$converter"
    wait_until stage_is_empty
    [[ ! -e $vms/slow ]] || fail "an incomplete guest is left"
}

echo "# a full volume"
head -c 1M /dev/urandom >piece
for _ in {1..300}; do cat piece; done >large.raw
refused 1 "no space left" large.raw
rm large.raw

# 56 GiB of allocated zeros take long to read, and no space on the volume.
head -c 64M /dev/zero >zeros.raw
{
    printf '# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType="vmfs"\n'
    for _ in {1..900}; do echo 'RW 131072 VMFS "zeros.raw"'; done
} >slow.vmdk

echo "# the converter is unprivileged and sees only its source"
begin_task import slow.vmdk
grep -q '^Uid:\s*65534\s' "/proc/$converter/status" || fail "qemu-img runs as another user"
grep -q '^NoNewPrivs:\s*1' "/proc/$converter/status" || fail "qemu-img can gain privileges"
grep -q '^CapEff:\s*0*2$' "/proc/$converter/status" || fail "qemu-img has other capabilities"
[[ ! -e /proc/$converter/root/etc/passwd && ! -e /proc/$converter/root$vms ]] ||
    fail "qemu-img sees the host's files"
grep -q " $dir/source ro," "/proc/$converter/mountinfo" || fail "the source is writable"
[[ $(readlink "/proc/$converter/ns/net") != "$(readlink /proc/self/ns/net)" ]] ||
    fail "qemu-img is on the host's network"
[[ ! -e $vms/slow ]] || fail "an incomplete guest is visible"

echo "# a cancel"
expect 0 "" a task cancel "$task"
left_nothing

echo "# the converter dies"
begin_task import slow.vmdk
kill -KILL "$converter"
expect 1 "died of signal 9" a task wait "$task"
left_nothing

for signal in TERM KILL; do
    echo "# botellad gets SIG$signal"
    begin_task import slow.vmdk
    if [[ $signal == TERM ]]; then stop_daemon a; else kill_hard a; fi
    left_nothing
    start_daemon a
done

echo "# the helper dies: the next import removes its files"
begin_task import slow.vmdk
kill -KILL "$(awk '$1 == "PPid:" { print $2 }' "/proc/$converter/status")"
expect 4 "exited unexpectedly" a task wait "$task"
wait_until is_gone "$converter"
raw_disk part.raw 4
expect 0 "part: imported" a import part.raw
left_nothing

echo "# an export to a full filesystem"
mkdir out
mount -t tmpfs -o size=64k out out
for file in out/a.ova out/a.qcow2; do
    expect 1 "no space left" a export part "$file"
    [[ -z $(ls -A out) ]] || fail "a failed export has left files"
done
