#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Single files through the real libguestfs: ext4 with a journal to replay, NTFS, and XFS on a
# logical volume that spans two disks.  It boots the appliance twice.
source "$(dirname "$0")/../rig/rig.sh"
need supermin socat sfdisk mke2fs debugfs mkfs.xfs mkntfs ntfscp lvm losetup
if ! compgen -G '/boot/vmlinuz-*' >/dev/null; then # a container: use the lab's kernel
    kernel=${LAB_CACHE:-/var/cache/botella}/kernel
    [[ -e $kernel/version ]] || skip "needs a kernel in /boot, or that of the lab"
    mount --bind "$kernel/boot" /boot
    mount -t overlay -o "lowerdir=$kernel/lib:/usr/lib" modules /usr/lib || skip "needs overlayfs"
fi
# put FILE DISK MIB [DD-OPTION...]
put() { dd if="$1" of="$2" bs=1M seek="$3" conv=notrunc,sparse status=none "${@:4}"; }

echo "# the disks"
mkdir -p root/etc root/many
head -c 3000001 /dev/urandom >root/big
echo "old text" >root/etc/hostname
echo odd >root/etc/$'latin\xf1\e[2J'
ln -s /etc/hostname root/link
ln -s /etc/passwd root/outside
mkfifo root/fifo
(cd root/many && touch {001..600})
mke2fs -q -t ext4 -b 4096 -L system -d root ext4.img 32M >/dev/null
# As after a crash: the new text is only in the journal.
echo "new text" | dd of=block bs=4096 conv=sync status=none
block=$(debugfs -R 'bmap /etc/hostname 0' ext4.img 2>/dev/null)
printf 'jo\njw -b %s block\njc\n' "$block" | debugfs -w -f - ext4.img >/dev/null 2>&1
is "$(debugfs -R 'cat /etc/hostname' ext4.img 2>/dev/null)" "old text" "without the journal"

truncate -s 16M ntfs.img
mkntfs -q -F -Q -L Datos ntfs.img 2>/dev/null
ntfscp -q ntfs.img root/big 'año.bin'
truncate -s 320M xfs.img
printf 'none\n0 0\nd--755 0 0\nbig ---640 7 8 root/big\n$\n' >prototype
mkfs.xfs -q -L data -p prototype xfs.img

truncate -s 220M disk0.img disk1.img
printf 'label: gpt\n1M,32M\n33M,16M\n49M,165M\n' | sfdisk -q disk0.img
put ext4.img disk0.img 1
put ntfs.img disk0.img 33
loops=() holders=()
for place in "-o 49M --sizelimit 165M disk0.img" disk1.img; do
    # shellcheck disable=SC2086 # several words
    loops+=("$(losetup -f --show $place)") || skip "needs loop devices"
    exec {held}<"${loops[-1]}" # it is detached when this test ends
    losetup -d "${loops[-1]}"
    holders+=("$held")
done
volumes() {
    LVM_SYSTEM_DIR=$dir/lvm lvm "$@" --driverloaded n --devices "${loops[0]},${loops[1]}" \
        >>lvm.log 2>&1
}
volumes vgcreate my-vg "${loops[@]}"
volumes lvcreate -an -Zn -n data -L 160M my-vg "${loops[0]}"
volumes lvextend -L 320M my-vg/data "${loops[1]}"
for held in "${holders[@]}"; do exec {held}<&-; done
put xfs.img disk0.img 50 count=160
put xfs.img disk1.img 1 skip=160

cluster lab a --zone x
volume x a --zone x
expect 0 "" on a create web memory=32M --volume x
guest=$dir/a/x/vms/web
cp --sparse=always disk0.img disk1.img "$guest"
expect 0 "" on a set web disk.0.file=disk0.img disk.1.file=disk1.img
expect 0 "" on a snapshot create web monday
(umask 077 && echo "a long passphrase" >key)
mkdir backups
expect 0 "" on a backup run web --to backups --key-file key

echo "# a snapshot"
# call NAME JSON: with the handle, once there is one.
handle={}
call() {
    jq -nc --arg call "$1" --argjson args "$2" --argjson handle "$handle" \
        '{id: 1, $call, args: ($handle + $args)}' |
        socat -t 1200 - UNIX-CONNECT:a/run/botella/botellad.sock |
        jq -c 'select(.progress | not) | .result // .error' >last.out
}
answer() { jq -e "$1" last.out >/dev/null || fail "not $1"; }
content() {
    call files.open "{\"path\": \"$1\"}"
    call files.read "{\"path\": \"$1\"}"
    jq -r '.data[]' last.out | base64 -d
}
SECONDS=0
call snapshot.browse '{"guest": "web", "snapshot": "monday"}'
echo "built and opened in $SECONDS s"
answer '.handle and .warnings == []'
handle=$(jq -c .handle last.out)
call files.readdir {}
answer '[.entries[] | [.name, .format, .label]] | sort == [["disk0.img:1", "ext4", "system"],
    ["disk0.img:2", "ntfs", "Datos"], ["lvm:my-vg:data", "xfs", "data"]]'
is "$(content /disk0.img:1/etc/hostname)" "new text" "after the journal's replay"
is "$(content /disk0.img:1/link)" "new text" "an absolute link"
is "$(content '/disk0.img:1/etc/latin\\xf1\\x1b[2J')" odd "an odd name"
call files.readdir '{"path": "/disk0.img:1/etc"}'
answer '[.entries[].name] == ["hostname", "latin\\xf1\\x1b[2J"]'
call files.readdir '{"path": "/disk0.img:1"}'
answer '[.entries[] | [.name, .type, .target // empty]] == [["big", "file"], ["etc", "directory"],
    ["fifo", "special"], ["link", "link", "/etc/hostname"], ["lost+found", "directory"],
    ["many", "directory"], ["outside", "link", "/etc/passwd"]]'
call files.readdir '{"path": "/disk0.img:1/many", "offset": 500}'
answer '.total == 600 and .entries[0].name == "501" and (.entries | length) == 100'
call files.open '{"path": "/disk0.img:1/outside"}'
answer '.code == "ENOENT"'
call files.open '{"path": "/disk0.img:1/fifo"}'
answer '.message | contains("not a regular file")'
call files.readdir '{"path": "/lvm:my-vg:data"}'
answer '[.entries[] | [.name, .size, .mode, .uid, .gid]] == [["big", 3000001, 416, 7, 8]]'
call files.readdir '{"path": "/disk0.img:2"}'
answer '[.entries[] | [.name, .size]] == [["año.bin", 3000001]]'

echo "# QEMU has no privilege, network or volume"
descendants() { for pid in $(pgrep -P "$1"); do echo "$pid" && descendants "$pid"; done; }
qemu=$(descendants "${running[a]}" | xargs ps -o pid=,comm= -p | awk '/qemu-system/ { print $1 }')
is "$(awk '/^(CapPrm|CapAmb|NoNewPrivs)/ { printf "%s ", $2 }' "/proc/$qemu/status")" \
    "0000000000000000 0000000000000000 1 " capabilities
(($(stat -c %u "/proc/$qemu") > 65534)) || fail "QEMU's user"
[[ $(readlink "/proc/$qemu/ns/net") != "$(readlink /proc/self/ns/net)" ]] || fail "QEMU's network"
[[ ! -e /proc/$qemu/root$guest ]] || fail "QEMU sees the volume"
grep VmRSS "/proc/$qemu/status"
call files.close {}
[[ ! -e /proc/$qemu ]] || fail "QEMU has outlived the view"
cmp disk0.img "$guest/.snapshots/monday/disk0.img"

echo "# an encrypted backup, by command"
built=$(stat -c %i a/var/lib/botella/appliance/current/root)
mkdir out
SECONDS=0
expect 0 "Restore point" on a file get web /lvm:my-vg:data/big /disk0.img:2/año.bin \
    /disk0.img:1/etc/hostname --from backups --key-file key --to out
echo "opened and copied in $SECONDS s"
cmp root/big out/big
cmp root/big out/año.bin
is "$(<out/hostname)" "new text" "the copy"
is "$(stat -c %i a/var/lib/botella/appliance/current/root)" "$built" "the appliance is reused"
du -sh a/var/lib/botella/appliance
