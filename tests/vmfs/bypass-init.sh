#!/bin/busybox sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Process 1 of the machine in which bypasses are tried: one LUN of the Linux target in memory, which two "hosts" reach, each through
# SCSI disks (nexuses) of its own: a through sda, later with sdc beside it; the other one through sdb.  Prints "TAP ..." lines and BYPASS-DONE.
/bin/busybox mkdir -p /proc /sys /dev /usr/bin /usr/sbin /sbin /run /tmp /a /b /var/target/pr
/bin/busybox --install -s
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mount -t tmpfs tmpfs /tmp
export PATH=/bin:/sbin:/usr/bin:/usr/sbin:/t QEMU_MODULE_DIR=/qemu DM_DISABLE_UDEV=1
while read -r module; do
    insmod "/modules/$module" || echo "cannot load $module"
done </modules/order
ip link set lo up
syslogd -O /tmp/log

# result NAME COMMAND...
result() {
    name=$1
    shift
    if "$@" >/tmp/out 2>&1; then
        echo "TAP ok - $name"
    else
        echo "TAP not ok - $name"
        tail -20 /tmp/out | sed 's/^/# /'
        tail -30 /tmp/log | sed 's/^/# log: /'
    fi
}
# until_true SECONDS COMMAND...
until_true() {
    tries=$(($1 * 5))
    shift
    until "$@"; do
        [ "$tries" -gt 0 ] || { echo "gave up: $*"; return 1; }
        tries=$((tries - 1))
        sleep 0.2
    done
}

mount -t configfs config /sys/kernel/config
target=/sys/kernel/config/target
unit=$target/core/rd_mcp_0/unit
mkdir -p "$unit"
echo rd_pages=80000 >"$unit/control"
echo b07e11a0-0000-4000-8000-000000000000 >"$unit/wwn/vpd_unit_serial"
echo 1 >"$unit/enable"
echo 0 >"$unit/attrib/emulate_tas"
for n in 1 2 3; do
    group=$target/loopback/naa.500140500000000$n/tpgt_1
    mkdir -p "$group/lun/lun_0"
    echo "naa.60014050000000a$n" >"$group/nexus"
    ln -s "$unit" "$group/lun/lun_0/unit"
done
until_true 10 [ -b /dev/sdc ]

sock=/run/a/volume-v.sock lun=/dev/sda past=sda
up() { mount.botella $lun /a -o host=a,hostid=11111111-1111-4111-8111-111111111111,run-dir=/run/a; }
call() { bypass-use call $sock "$@"; }
is_on() { call bypass.list 2>/dev/null | grep -q '"on":true'; }
leads_to() { dmsetup deps -o devname | grep "BOTELLA.*($1"; }
# begin HOW: a program with the disk open that writes to it.
begin() {
    bypass-use hold $sock /a/disk disk sh -c "exec bypass-use $1 \$DISK" >/tmp/writer 2>&1 &
    writer=$!
}
# Ends it; true: all was as it should be.
end() {
    kill "$writer"
    wait "$writer"
    status=$?
    cat /tmp/writer
    return $status
}
sum() { dd if="$1" bs=1M iflag=direct 2>/dev/null | md5sum; }

mkfs.botella --no-probe --lockop caw --fence pr --profile fast -L v /dev/sda
up || { echo BYPASS-DONE; sleep 1; poweroff -f; }

holes() {
    truncate -s 8M /a/disk
    bypass-use hold $sock /a/disk disk true | grep "never written"
}
result "a disk with holes gets none" holes

dd if=/dev/urandom of=/a/disk bs=1M count=8 oflag=direct 2>/dev/null
same() {
    sum /a/disk >/tmp/0
    bypass-use hold $sock /a/disk disk sh -c '
        until bypass-use call '$sock' bypass.list | grep "on.:true"; do sleep 0.2; done
        dd if=$DISK bs=1M iflag=direct 2>/dev/null | md5sum >/tmp/1
        dd if=/dev/urandom of=$DISK bs=64k seek=60 count=20 oflag=direct 2>/dev/null
        dd if=$DISK bs=1M iflag=direct 2>/dev/null | md5sum >/tmp/2
        dmsetup deps -o devname' | grep "(sda)" || return 1
    sum /a/disk >/tmp/3
    cmp /tmp/0 /tmp/1 && ! cmp -s /tmp/1 /tmp/2 && cmp /tmp/2 /tmp/3
}
result "both ways lead to the same bytes" same
nothing_left() { ! dmsetup ls | grep -q BOTELLA && ! losetup -a | grep -q loop; }
result "it ends when it is closed" until_true 10 nothing_left

# QEMU gets it as hypervisor/qemu/qemu.c gives it; what it writes while it is on, off and on again is there, whichever way it is read.
cat >/tmp/feed <<'END'
io() {
    number=$((number + 1))
    echo "qemu-io disk0 \"$1\""
    echo "print /d 1000000+$number"          # says that the command before has ended, whose own words come when QEMU ends
    soon grep -q "^$((1000000 + number))" /tmp/io
}
soon() {
    tries=0
    until "$@"; do
        tries=$((tries + 1))
        [ "$tries" -lt 300 ] || { echo "gave up: $*" >&2; exit 1; }
        sleep 0.1
    done
}
look() { bypass-use call "$sock" bypass.list | grep -q "on.:$1"; }
soon look true
io "write -P 0x51 1M 64k"
bypass-use call "$sock" snapshot.create '{"path":"disk","snapshot":"q"}' >&2
soon look false
io "write -P 0x52 2M 64k"
io "read -P 0x51 1M 64k"
bypass-use call "$sock" snapshot.delete '{"path":"disk","snapshot":"q"}' >&2
soon look true
io "read -P 0x52 2M 64k"
io "write -P 0x53 1088k 64k"
io "flush"
echo quit
END
cat >/tmp/guest <<'END'
: >/tmp/io
sh /tmp/feed | qemu-system-x86_64 -L /qemu -machine q35 -accel tcg -nodefaults -no-user-config -display none -S -monitor stdio \
    -add-fd fd=$LOOP,set=10 -add-fd fd=$READS,set=10 -add-fd fd=$WRITES,set=10 -blockdev '{"driver":"raw","node-name":"disk0",
"read-only":false,"auto-read-only":true,"discard":"ignore","cache":{"direct":true,"no-flush":false},"file":{"driver":"host_device",
"filename":"/dev/fdset/10","aio":"io_uring","discard":"ignore","auto-read-only":true,"cache":{"direct":true,"no-flush":false}}}' \
    -device virtio-blk-pci,drive=disk0,share-rw=on | tee -a /tmp/io
END
qemu() {
    sock=$sock bypass-use hold $sock /a/disk disk sh /tmp/guest >/tmp/qemu 2>&1
    cat -v /tmp/qemu
    [ "$(grep -c -e "^wrote 65536" -e "^read 65536" /tmp/qemu)" = 5 ] && ! grep -i -e fail -e error /tmp/qemu || return 1
    for at in 16:Q 17:S 32:R; do
        dd if=/a/disk bs=64k skip=${at%:*} count=1 iflag=direct 2>/dev/null | tr -d "${at#*:}" | wc -c | grep -qx 0 || return 1
    done
}
result "QEMU writes to it" qemu

begin load
result "it is on under load" until_true 30 is_on
snapshot() {
    call snapshot.create '{"path":"disk","snapshot":"s"}' && leads_to loop || return 1
    call snapshot.clone '{"path":"disk","snapshot":"s","to":"clone"}' || return 1
    sum /a/clone >/tmp/0
    sleep 1
    sum /a/clone >/tmp/1
    cmp /tmp/0 /tmp/1 && kill -0 "$writer"
}
result "a snapshot switches it off, and stays what it is" snapshot
# What a daemon leaves that is killed while it switches on: the way to the LUN waits, and the disk stands still.  (While the writer stands still,
# too, the snapshot keeps it off.)
half_way() {
    disk=$(dmsetup ls | awk '/BOTELLA/ { print $1 }')
    kill -STOP "$writer"
    call snapshot.create '{"path":"disk","snapshot":"t"}' || return 1
    dmsetup load "$disk" --table "0 16384 linear 8:0 0" && dmsetup suspend "$disk" || return 1
    kill -CONT "$writer"
    dmsetup info "$disk" | grep SUSPENDED || return 1
    call snapshot.create '{"path":"disk","snapshot":"u"}' && dmsetup info "$disk" | grep ACTIVE && leads_to loop || return 1
    call snapshot.delete '{"path":"disk","snapshot":"t"}' && call snapshot.delete '{"path":"disk","snapshot":"u"}'
}
result "what was left half-way is undone" half_way
rm /a/clone
call snapshot.delete '{"path":"disk","snapshot":"s"}' >/dev/null
result "it is on again when the snapshot is gone" until_true 60 is_on
another_daemon() { call volume.status 2>/dev/null | grep -q '"pid"' && ! call volume.status | grep -q "\"pid\":$pid,"; }
daemon() { call volume.status | sed 's/.*"pid":\([0-9]*\).*/\1/'; }
killed() {
    pid=$(daemon)
    kill -9 "$pid"
    until_true 60 another_daemon && until_true 60 is_on
}
result "mount.botella is killed: the next one finds it" killed
result "nothing was lost" end

# The host is fenced while its daemon stands still, which then goes on as if nothing had been.
frozen() {
    begin insist
    until_true 30 is_on || return 1
    pid=$(daemon)
    kill -STOP "$pid"
    bypass-use shut-out /dev/sdb && until_true 20 grep refused /tmp/writer && leads_to $past || return 1
    kill -CONT "$pid"
    until_true 30 leads_to loop || return 1
    sleep 2
    end || return 1
    umount -l /a
    until_true 60 up
}
result "who was fenced while it stood still writes nothing more" frozen

# Nobody is left who would switch it off; the host is fenced, and comes back over the same session of the kernel.
fenced() {
    until_true 10 nothing_left || return 1      # or is_on may mean the disk of the last case
    begin insist
    until_true 30 is_on && until_true 30 leads_to $past || return 1
    killall -9 botella-keeper mount.botella
    sleep 1
    leads_to $past && bypass-use shut-out /dev/sdb || return 1
    until_true 20 grep refused /tmp/writer || return 1
    leads_to $past || return 1
    umount -l /a
    up || return 1
    sleep 2
    leads_to loop && end
}
result "who was fenced writes nothing more, though its host has joined again" fenced
result "it can be unmounted" until_true 20 umount /a

# A multipath device resends a lost write at once, so its disks stay with the mount.
lun=/dev/mapper/mp
two_paths() {
    dmsetup create mp --uuid mpath-test --table "0 $(cat /sys/block/sda/size) multipath 0 0 1 1 round-robin 0 2 1 8:0 1 8:32 1" || return 1
    up && bypass-use hold $sock /a/disk disk true | grep "resends writes"
}
result "two paths: a disk gets none" two_paths
umount /a
dmesg | tail -5
echo BYPASS-DONE
sleep 1
poweroff -f
