#!/bin/busybox sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Process 1 of the machine in which the block backend is tried: disks of scsi_debug, then those of an iSCSI target behind the
# kernel's own initiator, then a multipath device of both.  Prints "TAP ..." lines and BLOCK-DONE.
/bin/busybox mkdir -p /proc /sys /dev /usr/bin /usr/sbin /sbin /etc /run /tmp /etc/iscsi
/bin/busybox --install -s
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mount -t tmpfs tmpfs /tmp
export CMOCKA_MESSAGE_OUTPUT=STDOUT DM_DISABLE_UDEV=1 PATH=/bin:/sbin:/usr/bin:/usr/sbin
echo /bin/true >/proc/sys/kernel/modprobe
port=@PORT@
portals=iscsi://10.0.2.2:$port/@IQN@/0

# Before the host gives up on a check, this shows where it hangs.
report_hang() {
    sleep 300
    ps | grep -v ']$'
    tail -n 20 /tmp/out
}
# result NAME COMMAND...
result() {
    name=$1
    shift
    report_hang &
    reporter=$!
    if "$@" >/tmp/out 2>&1; then
        echo "TAP ok - $name"
    else
        echo "TAP not ok - $name"
        sed 's/^/# /' /tmp/out
    fi
    kill "$reporter"
}
# refused NAME NODE PATTERN: it cannot be opened, and the message says why.
refused() {
    /t/probe "$2" >/tmp/said 2>&1
    if grep '^error=' /tmp/said | grep -q "$3"; then
        echo "TAP ok - $1"
    else
        echo "TAP not ok - $1"
        sed 's/^/# /' /tmp/said
    fi
}
# kernel_waits SECONDS: for a command that the array does not answer, as one that it has ended.
kernel_waits() { for disk in "$first" "$second"; do echo "$1" >"/sys/block/$disk/device/timeout"; done; }
# volume NODE: of two paths, which is enough for the probe.
volume() {
    kernel_waits 5
    /t/mkfs.botella -L block "$1" >/tmp/made || return
    kernel_waits 30
    cat /tmp/made
    grep -q "fenced by persistent reservation .*; verified by the probe" /tmp/made && /t/fsck.botella "$1" &&
        ! /t/mkfs.botella --no-probe --lockop caw --fence time --force "$1"
}
# udev_says DISK: its properties after Debian's rules and ours.  It takes the daemon, as
# "udevadm test" of Debian 13 does not run the programs that rules name.
udev_says() {
    systemd-udevd --daemon </dev/null >/dev/null 2>&1
    udevadm trigger --settle --action=change "/sys/class/block/$1"
    udevadm control --exit
    while pidof systemd-udevd >/dev/null; do sleep 0.1; done
    udevadm info --query=property "/sys/class/block/$1"
}
# The link of LABEL= leads to the disk, not to the partition of its protective GPT.
labelled() {
    /t/mkfs.botella -q --no-probe -L lone "/dev/$1" && blockdev --rereadpt "/dev/$1" || return
    udev_says "$1" | grep 'ID_PART_TABLE_TYPE=gpt' && udev_says "$1" | grep 'DEVLINKS=.*by-label/lone' || return
    udev_says "${1}1" | grep 'ID_PART_ENTRY_NAME=Botella' && ! udev_says "${1}1" | grep -e ID_FS_ -e by-label || return
    [ "$(realpath /dev/disk/by-label/lone)" = "/dev/$1" ] || return
    /t/fsck.botella -n label:lone | grep "^/dev/$1: clean" || return
    # Another system's table hides what is left of the volume.
    dd if=/dev/zero of="/dev/$1" bs=1024 count=20 conv=fsync && printf 'o\nn\np\n1\n\n\nw\n' | fdisk "/dev/$1"
    udev_says "$1" | grep 'ID_PART_TABLE_TYPE=dos' && ! udev_says "$1" | grep by-label
}
# kpartx claims the multipath device for that partition.  That is no use of the LUN, unless something uses the partition.
mapped() {
    kpartx -a -p -part /dev/mapper/mp && dmsetup info mp-part1 || return
    /t/fsck.botella -n label:block && ! /t/fsck.botella -n /dev/mapper/mp-part1 || return
    botella volume resign /dev/mapper/mp --label renamed --yes || return
    dmsetup create user --table "0 8 linear /dev/mapper/mp-part1 0" || return
    botella volume resign /dev/mapper/mp --label again --yes 2>&1 | grep 'in use on this machine' || return
    dmsetup remove user && kpartx -d -p -part /dev/mapper/mp
}
# The disk that has come since the last call.
new_disk() {
    tries=0
    while [ "$tries" -lt 100 ]; do
        for disk in /sys/block/sd*; do
            name=${disk##*/}
            case " $known " in *" $name "*) continue ;; esac
            [ -b "/dev/$name" ] || continue
            known="$known $name"
            return
        done
        tries=$((tries + 1))
        sleep 0.1
    done
    echo "no new disk came"
}

while read -r module; do
    insmod "/modules/$module" || echo "cannot load $module"
done </modules/order
ip link set lo up
ip addr add 10.0.2.15/24 dev eth0 && ip link set eth0 up
ip addr add 10.0.3.15/24 dev eth1 && ip link set eth1 up

known=
insmod /modules/scsi_debug.ko dev_size_mb=64 lbpu=1 lbpws=1 delay=0 max_luns=2
new_disk
debug=$name
new_disk
other=$name
result "scsi_debug: conformance" /t/conform "/dev/$debug" caw unmap
result "scsi_debug: conformance, without io_uring" env BOTELLA_NO_IO_URING=1 /t/conform "/dev/$debug" caw unmap

delay=/sys/bus/pseudo/drivers/scsi_debug/delay
result "what a killed process has under way is waited for" /t/block-left "/dev/$debug" "echo 2500 >$delay" "echo 0 >$delay"

# A partition, a linear mapping of it, a loop device.
printf 'n\np\n1\n\n\nw\n' | fdisk "/dev/$debug" >/dev/null 2>&1
sleep 1
refused "a partition is refused" "/dev/${debug}1" "is a partition"
dmsetup create linear --table "0 65536 linear /dev/$debug 2048"
refused "a linear mapping is refused" /dev/mapper/linear "of type linear"
dmsetup remove linear

echo "InitiatorName=iqn.2026-11.org.botella.test:block" >/etc/iscsi/initiatorname.iscsi
login() {
    iscsistart -i iqn.2026-11.org.botella.test:block -t @IQN@ -g "$1" -a "$2" -p "$3" \
        -P node.session.timeo.replacement_timeout=2 -P 'node.conn[0].timeo.noop_out_interval=1' \
        -P 'node.conn[0].timeo.noop_out_timeout=1' >/tmp/login 2>&1 || cat /tmp/login
    new_disk
}
login 1 10.0.2.2 "$port"
first=$name
result "kernel initiator, one path: conformance, as the holder" /t/conform "/dev/$first" +others "$portals" caw pr5 pr7 abort keep unmap
result "udev finds a volume with a protective GPT" labelled "$first"
dd if=/dev/zero of="/dev/$first" bs=1M count=8 conv=fsync 2>/dev/null
dd if=/dev/zero of="/dev/$first" bs=1M seek=319 count=1 conv=fsync 2>/dev/null
blockdev --rereadpt "/dev/$first"
login 2 10.0.3.2 "$((port + 1))"
second=$name
size=$(cat "/sys/block/$first/size")
number() { cat "/sys/block/$1/dev"; }
table="1 round-robin 0 2 1 $(number "$first") 1 $(number "$second") 1"
dmsetup create queues --table "0 $size multipath 1 queue_if_no_path 0 1 $table"
refused "queue_if_no_path is refused" /dev/mapper/queues "queue_if_no_path"
dmsetup remove queues
dmsetup create mp --uuid mpath-test --table "0 $size multipath 0 0 1 $table"
refused "a path of a multipath device is refused" "/dev/$first" "use /dev/mapper/mp"
printf 'defaults {\n    reservation_key file\n}\n' >/etc/multipath.conf
refused "a configured reservation_key is refused" /dev/mapper/mp "sets a reservation_key"
rm /etc/multipath.conf
# One path leads to another unit.
dmsetup create mixed --table "0 65536 multipath 0 0 1 1 round-robin 0 2 1 $(number "$debug") 1 $(number "$other") 1"
refused "paths to different units are refused" /dev/mapper/mixed "lead to different units"
dmsetup remove mixed
result "multipath: conformance, as the holder" /t/conform /dev/mapper/mp +others "$portals" caw pr5 pr7 abort keep unmap
result "multipath: a volume is made and checked" volume /dev/mapper/mp
result "multipath: the map of the protective partition is in nobody's way" mapped
result "multipath: a path is pulled in the middle of writes, and comes back" /t/block-paths /dev/mapper/mp "$portals" \
    "echo offline >/sys/block/$second/device/state" \
    "echo running >/sys/block/$second/device/state; dmsetup message mp 0 reinstate_path $(number "$second")" \
    "ip link set eth1 down"

# There is no iscsid that would bring the second path back, so a new session takes its place.
dmsetup remove mp
ip link set eth1 up
login 1 10.0.3.2 "$port"
idle=$(number "$name")
dmsetup create standby --uuid mpath-standby \
    --table "0 $size multipath 0 0 2 1 round-robin 0 1 1 $(number "$first") 1 round-robin 0 1 1 $idle 1"
result "multipath: a failed path holds writes only if it has had one" /t/block-paths /dev/mapper/standby \
    "dmsetup message standby 0 queue_if_no_path; dmsetup message standby 0 fail_path $idle" \
    "dmsetup message standby 0 reinstate_path $idle; dmsetup message standby 0 switch_group 2; ip link set eth1 down"
result "multipath: queueing that begins later ends when a path fails" \
    sh -c '! dmsetup table standby | grep queue_if_no_path'
echo BLOCK-DONE
sleep 2
poweroff -f
