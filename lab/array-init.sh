#!/bin/busybox sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Process 1 of the lab's array: every virtio disk becomes a logical unit of the Linux SCSI target, on ports 3260 and 3261.
# With array.masked it admits only the initiator names that are sent to port 3259, in one line, and begins to listen after the first line.
# Port 3258 tells the commands, and the sectors read and written, of the first unit.
if [ "$1" = count ]; then
    unit=/sys/kernel/config/target/core/iblock_0/unit0
    cat $unit/statistics/scsi_lu/num_cmds
    exec awk '{ print $3, $7 }' "/sys/block/$counted/stat"
fi
if [ "$1" = admit ]; then
    read -r names
    for group in /sys/kernel/config/target/iscsi/@IQN@/tpgt_?; do
        for name in $names; do
            [ ! -e "$group/acls/$name" ] || continue
            for lun in "$group"/lun/*; do
                mkdir -p "$group/acls/$name/${lun##*/}" && ln -s "$lun" "$group/acls/$name/${lun##*/}/unit" || exit
            done
        done
    done
    for tag in 1 2; do
        group=/sys/kernel/config/target/iscsi/@IQN@/tpgt_$tag
        [ -e "$group/np/$address:$((3259 + tag))" ] || { mkdir "$group/np/$address:$((3259 + tag))" && echo 1 >"$group/enable"; } || exit
    done
    echo admitted
    exit
fi
/bin/busybox mkdir -p /proc /sys /dev /usr/bin /usr/sbin /sbin
/bin/busybox --install -s
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
while read -r module; do
    insmod "/modules/$module" || echo "cannot load $module"
done </modules/order
echo /bin/true >/proc/sys/kernel/modprobe

nic=eth0 disks=/dev/vd?
for word in $(cat /proc/cmdline); do
    case $word in
    array.ip=*) ip=${word#*=} ;;
    array.chap=*) chap=${word#*=} ;;
    array.masked) masked=yes ;;
    array.uml) nic=vec0 disks=/dev/ubd? ;;
    array.run_to_block) run_to_block=yes ;;
    esac
done
# A thread keeps the CPU until it blocks, so that no PREEMPT runs in the middle of a REGISTER (docs/internals/lun.md).
if [ -n "$run_to_block" ]; then
    mount -t debugfs debug /sys/kernel/debug
    sched=/sys/kernel/debug/sched
    echo NO_WAKEUP_PREEMPTION >$sched/features && echo 1000000000 >$sched/latency_ns && echo 1000000000 >$sched/min_granularity_ns ||
        echo "cannot configure the scheduler"
fi
ip link set lo up
ip addr add "$ip" dev $nic
ip link set $nic up

# is_state DISK: it is none of the array's disks but keeps what the array itself must remember without power.
is_state() { [ "$(cat "/sys/block/${1#/dev/}/serial" 2>/dev/null)" = state ]; }

# registrations FILE: those that were made with APTPL, in the kernel's words, one a line.  It writes them one name a line, and the type
# with a zero in front, which it would then take for an octal number.
registrations() {
    awk '/^PR_REG_START/ { line = ""; next } /^PR_REG_END/ { print line; next }
        /=/ { sub(/^res_type=0/, "res_type="); sub(/^res_scope=0/, "res_scope="); line = line (line == "" ? "" : ",") $0 }' "$1"
}

mkdir -p /var/target
for disk in $disks; do
    ! is_state "$disk" || mount -t ext4 -o sync "$disk" /var/target
done
mkdir -p /var/target/pr /var/target/alua
mount -t configfs config /sys/kernel/config
core=/sys/kernel/config/target/core
iscsi=/sys/kernel/config/target/iscsi
mkdir -p "$iscsi"

count=0
for disk in $disks; do
    ! is_state "$disk" || continue
    unit=$core/iblock_$count/unit$count
    mkdir -p "$unit"
    echo "udev_path=$disk" >"$unit/control"
    # The identity in VPD page 83h is made from the first 25 hexadecimal digits of this serial number.
    printf '%08x-0000-4000-8000-000000000000' $((0xb07e11a0 + count)) >"$unit/wwn/vpd_unit_serial"
    echo 1 >"$unit/enable"
    ! grep -q array.no-caw /proc/cmdline || echo 0 >"$unit/attrib/emulate_caw"
    echo 1 >"$unit/attrib/emulate_tpu"
    echo 1 >"$unit/attrib/emulate_tpws"
    # With task-aborted status on, aborting what a dead host left waits for its session's time-out.
    echo 0 >"$unit/attrib/emulate_tas"
    saved=/var/target/pr/aptpl_$(sed 's/.*: *//' "$unit/wwn/vpd_unit_serial")
    if [ -e "$saved" ]; then
        registrations "$saved" >/registrations
        while read -r line; do echo "$line" >"$unit/pr/res_aptpl_metadata"; done </registrations
        echo "unit $count: $(wc -l </registrations) registrations from before"
    fi
    count=$((count + 1))
done

for tag in 1 2; do
    group=$iscsi/@IQN@/tpgt_$tag
    mkdir -p "$group"
    n=0
    while [ "$n" -lt "$count" ]; do
        mkdir -p "$group/lun/lun_$n"
        ln -s "$core/iblock_$n/unit$n" "$group/lun/lun_$n/unit"
        n=$((n + 1))
    done
    echo 0 >"$group/attrib/authentication"
    if [ -n "$chap" ]; then
        printf %s "${chap%%:*}" >"$group/auth/userid"
        printf %s "${chap#*:}" >"$group/auth/password"
        echo 1 >"$group/attrib/authentication"
    fi
    if [ -z "$masked" ]; then
        echo 1 >"$group/attrib/generate_node_acls"
        echo 1 >"$group/attrib/cache_dynamic_acls"
    fi
    echo 0 >"$group/attrib/demo_mode_write_protect"
    echo No >"$group/param/InitialR2T"
    echo 262144 >"$group/param/MaxRecvDataSegmentLength"
done
export address=${ip%/*} counted=$(basename "$(ls $disks | head -n 1)")
nc -ll -p 3258 -e /init count &
if [ -n "$masked" ]; then
    nc -ll -p 3259 -e /init admit &
else
    echo | /init admit
fi
echo "LAB-ARRAY-READY $count logical unit(s)"

[ $nic = eth0 ] || exec sleep inf
# A shell on the second serial line, for looking inside.
while :; do
    setsid sh -c 'exec sh -i </dev/ttyS1 >/dev/ttyS1 2>&1'
    sleep 1
done
