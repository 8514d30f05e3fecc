#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The plan and the alarms follow what happens to a host while botellad runs.
source "$(dirname "$0")/../rig/rig.sh"
[[ -d /usr/share/OVMF ]] || skip "needs ovmf"

with_own_mounts() { exec unshare -m "$@"; }
in_b() { nsenter -t "${running[b]}" -m "$@"; }
plan_says() { [[ $(a failover plan) == *"$1"* ]]; }

cluster c a b --zone z
volume v a b
volume w a
stopped_guest a auto --volume w start=auto memory=1G
running_guest a web --volume v memory=128M firmware=uefi
expect 0 "" a pause web
unmount_volume a w
stop_daemon b
start_daemon b with_own_mounts
watch_alarms a

wait_until a failover plan
in_b mount -t tmpfs none /usr/share/OVMF
wait_until plan_says "needs the package ovmf"
in_b umount /usr/share/OVMF

in_b mount --bind /bin/false /usr/bin/qemu-system-x86_64
in_b mount --bind -o ro "$dir"/b/var/lib/botella{,}
in_b mount --bind "$dir"/{a,b}/etc/botella/pki/host.key
check told_of host.{qemu_unusable,disk_unwritable,keys_invalid}' host b'
wait_until plan_says "host b cannot start guests"
in_b umount -l /usr/bin/qemu-system-x86_64 "$dir"/b/{var/lib/botella,etc/botella/pki/host.key}
wait_until a failover plan

echo "# a missing volume, and an automatic start that fails"
check told_of 'volume.missing volume w '
expect 0 "" a host capacity a 512M
mount_volume a w
check told_of 'guest.down guest auto '
expect 0 "" b stop auto
check told_all_clear
