#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The real guest agent freezes filesystems on two volumes once, for all parts of a snapshot.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/linux.sh"
source "$srcdir/tests/snapshots/common.sh"
need qemu-ga debugfs

has_agent() { a show db --json | jq -e '.agent.state == "running"'; }
# phase_in DISK SNAPSHOT
phase_in() { debugfs -R "cat /phase" "${1%/*}/.snapshots/$2/${1##*/}" 2>/dev/null; }

case_quiesce() {
    local disk
    mkdir -p "$dir/root"
    # What it writes for "freeze" is only in the page cache; what it writes for "thaw" is synced.
    cat >"$dir/root/hook" <<'HOOK'
#!/bin/sh
for disk in vda vdb; do echo "$1" >/$disk/phase; done
echo "$1" >>/tmp/hook
[ "$1" = freeze ] || sync
HOOK
    chmod +x "$dir/root/hook"
    make_linux qemu-ga
    expect 0 "" a create db agent=yes memory=192M "boot.kernel=$dir/vmlinuz" \
        "boot.initrd=$dir/initrd" "boot.append=console=ttyS0 quiet no_timer_check" \
        --disk 4M --volume here
    expect 0 "" a disk add db 4M --on cold
    expect 0 "" a start db --on alpha
    booted a db
    for disk in vda vdb; do
        guest_says ok a db \
            "mkdir /$disk; mke2fs /dev/$disk; mount -t ext4 /dev/$disk /$disk && echo ok"
    done
    inside a db "PATH=/bin qemu-ga -d -p /dev/vport*p1 -t /tmp -f /tmp/pid -F/hook >/dev/null"
    wait_until has_agent
    inside a db "rm -f /tmp/hook"
    is "$(b snapshot create db s1 --json | jq -r '"\(.consistency) \(.files | length)"')" \
        "quiesced 2" "the snapshot"
    is "$(inside a db "cat /tmp/hook")" "freeze thaw" "the calls of the guest's hook"
    for disk in "$(folder db)/disk0.img" "$dir"/a/cold/disks/*/disk1.img; do
        is "$(phase_in "$disk" s1)" freeze "the snapshot of $disk"
    done
    is "$(inside a db "cat /vda/phase /vdb/phase")" "thaw thaw" "the running guest's files"
}

run_cases
