#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Debian moves from a lone ESXi host, and answers on the static address of its ens192.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/vsphere.sh"
need debugfs sfdisk ping
image=$("$srcdir/lab/debian/build.sh" --cached) || skip "needs the Debian guest: sudo ./setup image"
mkdir "$vc/web"
cp --sparse=always "$image" "$vc/web/seen.raw"
start=$(sfdisk --json "$image" | jq '.partitiontable.partitions | max_by(.size).start * 512')
printf '%s\n' '[Match]' Name=ens192 '[Network]' Address=192.0.2.7/24 >static
chmod 644 static
debugfs -w -f - "$vc/web/seen.raw?offset=$start" <<<'cd /etc/systemd/network
write static 10-static.network'
vc_guest web '{writes: false, addresses: ["192.0.2.7"]}'
start_vsphere esxi
add_bridges br0
ip address add 192.0.2.1/24 dev br0
cluster lab a
volume data a --size 4G

expect 0 "and started" move --guest web --cutover --network "VM Network=br0" memory=384M
wait_until ping -c 1 -W 1 192.0.2.7
expect 0 "the guest has answered" move --guest web --cutover
wait_until grep -a 'lab guest ready' "$(console_log a web)"
expect 0 "back in VMware" move --guest web --revert
check state_is a web stopped
in_vmware web "poweredOn true"
