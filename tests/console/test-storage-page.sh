#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The page Storage on two hosts that have no volume yet.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/common.sh"
source "$srcdir/tests/rig/array.sh"
need mke2fs pgrep qemu-img
console_requires
add_bridges br0

start_array
require_chap hosts secret-of-chap
truncate -s 512M "$dir"/lun{2,3}
truncate -s 1G "$dir/file"
mke2fs -q -t ext4 "$dir/lun2"
printf x | dd of="$dir/lun3" bs=1 seek=$((301 << 20 | 100000)) conv=notrunc status=none
for n in 1 2 3; do add_lun $n; done

for name in erp mail shop; do
    mkdir -p "$dir/tree/$name"
    head -c 4M /dev/urandom >"$dir/tree/$name/$name-flat.vmdk"
    printf '%s\n' '# Disk DescriptorFile' version=1 CID=1 parentCID=ffffffff 'createType="vmfs"' \
        "RW 8192 VMFS \"$name-flat.vmdk\"" >"$dir/tree/$name/$name.vmdk"
    printf '%s = "%s"\n' displayName $name guestOS debian12-64 memSize 64 scsi0.present TRUE \
        scsi0.virtualDev pvscsi scsi0:0.present TRUE scsi0:0.fileName $name.vmdk \
        ethernet0.present TRUE ethernet0.virtualDev vmxnet3 ethernet0.networkName "VM Network" \
        >"$dir/tree/$name/$name.vmx"
done
"$builddir/tests/import/make-datastore" 6 4 "$dir/tree" "$dir/vmfs.img" >/dev/null

cluster ministry h1 h2 --zone intranet
for user in admin alice; do pam_account "$dir/h1/etc/botella" $user secret; done
on h1 grant add user:admin administrator --cluster
on h1 grant add user:alice viewer --zone intranet
console_copy "$dir/console"
web_start "$dir/h1" "$dir/console"
running["web"]=$web_pid
export CONSOLE_DATA=$dir CONSOLE_CLI=$builddir/cli/botella BOTELLA_ROOT=$dir/h1
export STORAGE_PORTAL=$portal
in_browser storage
