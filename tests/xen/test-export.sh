#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest is imported from an xl configuration, exported to one, and imported again.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/common.sh"
cluster bottle a=alpha --zone here
volume data a --size 1G --slots 2

raw_disk system.img 8
raw_disk data.raw 4
qemu-img convert -f raw -O qcow2 data.raw data.qcow2
cat >web <<'CONFIG'
type = "hvm"; memory = 96; vcpus = 2
disk = [ 'data.qcow2,qcow2,xvdb', 'file:/old/host/system.img,xvda,w' ]
vif = [ 'mac=00:16:3e:00:00:07,bridge=xenbr1,model=e1000' ]
CONFIG

check_guest() {
    has_keys "$1" 'memory = 96M' 'cpu.count = 2' 'disk.0.bus = ide' 'nic.0.network = br1' \
        'nic.0.mac = 00:16:3e:00:00:07' 'nic.0.model = e1000'
    same_data system.img "$1/disk0.img"
    same_data data.raw "$1/disk1.img"
}
a import web --network xenbr1=br1
check_guest web

expect 0 "add script=block-botella" a export web local --format xl
! grep script= local || fail "the script is used outside a volume"
cmp system.img local-disk0.img
(($(stat -c %b local-disk0.img) < 4096)) || fail "the exported disk is not sparse"

out="$dir/a/data/xen, \"new\""
mkdir "$out"
touch "$out/web-disk1.img"
expect 1 "exists already" a export web "$out/web.cfg"
[[ $(ls -A "$out") == web-disk1.img ]] || fail "a refused export has left files"
rm "$out/web-disk1.img"
a export web "$out/web.cfg"
[[ $(grep -c script=block-botella "$out/web.cfg") == 2 ]] || fail "the disks are not locked"

uuid=$(grep '^uuid' "$vms/web/guest.conf")
a delete web --yes
exec 8<>"$out/web-disk1.img"
refused 3 "in use on host alpha" "$out/web.cfg"
exec 8>&-
a import "$out/web.cfg"
check_guest web
has_keys web "$uuid"

echo "memory = 64; disk = [ '$dir/data.lun,,xvda' ]" >outside.cfg
refused 3 "--allow" outside.cfg
