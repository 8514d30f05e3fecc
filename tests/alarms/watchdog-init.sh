#!/bin/busybox sh
# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=dash
# Process 1 of the machine of test-watchdog.sh.  It ends with a reset by the watchdog.
/bin/busybox mkdir -p /proc /sys /dev /usr/bin /usr/sbin /sbin /run /tmp /one /two /pr
/bin/busybox --install -s
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mount -t tmpfs tmpfs /tmp
export PATH=/bin:/sbin:/usr/bin:/usr/sbin:/t
grep -v softdog /modules/order | while read -r module; do insmod "/modules/$module"; done
rm -f /sbin/modprobe

check() {
    if "$@" >/tmp/out 2>&1; then echo "PASSED $*"; else echo "FAILED $*" && cat /tmp/out; fi
}
soon() {
    for _ in $(seq 100); do
        "$@" && return
        sleep 0.2
    done
    return 1
}
up() {
    mount.botella "/tmp/$1" "/$1" \
        -o "host=a,hostid=11111111-1111-4111-8111-111111111111,run-dir=/run/a,watchdog=$2"
}
up_by_default() {
    mount.botella /tmp/one /one -o host=a,hostid=11111111-1111-4111-8111-111111111111
}
no_watchdog() { ! up_by_default 2>/tmp/error && grep "no usable watchdog" /tmp/error; }
refused() { ! up one "$1" 2>/tmp/error && grep "$2" /tmp/error; }
state_is() { [ "$(cat /sys/class/watchdog/watchdog0/state)" = "$1" ]; }
# process NAME TEXT: the process of that name with TEXT in its arguments.
process() {
    grep -l "^$1" /proc/[0-9]*/comm 2>/dev/null | cut -d / -f 3 | while read -r pid; do
        tr "\0" " " <"/proc/$pid/cmdline" | grep -q "$2" && echo "$pid"
    done
}
feeder() { process botella-watchdo watchdog; }
new_feeder() { [ -n "$(feeder)" ] && [ "$(feeder)" != "$1" ]; }
daemon_of() { process mount.botella "/tmp/$1"; }
survives() { sleep 14 && state_is active && touch "/$1/file"; }
quiet_for() { sleep "$1" && [ -z "$(feeder)" ]; }

for volume in one two pr; do
    truncate -s 1G /tmp/$volume
    mkfs.botella -q --no-probe --lockop caw --profile fast --slots 4 -L $volume \
        --fence "$([ $volume = pr ] && echo pr || echo time)" /tmp/$volume
done

# By default it takes any watchdog, and softdog if there is none.
check no_watchdog
# shellcheck disable=SC2016 # for the script
printf '#!/bin/sh\nexec insmod "/modules/$1.ko"\n' >/sbin/modprobe
chmod +x /sbin/modprobe
check up_by_default
check state_is active
umount /one
check soon state_is inactive

check refused /dev/absent "load the driver"
check refused /dev/null "not a watchdog"
exec 7>/dev/watchdog
check refused /dev/watchdog "another program uses it"
check no_watchdog
printf V >&7
exec 7>&-
check up pr /dev/watchdog
check state_is inactive

check up one /dev/watchdog
check up two /dev/watchdog
check survives one
for signal in KILL TERM; do
    old=$(feeder)
    kill -$signal "$old"
    check soon new_feeder "$old"
done
kill -KILL "$(daemon_of one)"
check survives one
kill -STOP "$(daemon_of two)"
sleep 4
kill -CONT "$(daemon_of two)"
check survives two
umount /one
check survives two
umount /two
check soon state_is inactive
check quiet_for 8

# The second volume keeps running, and must not keep the host alive.
check up one /dev/watchdog
check up two /dev/watchdog
kill -STOP "$(daemon_of one)"
for second in $(seq 30); do
    sleep 1
    echo "STALLED $second"
done
poweroff -f
