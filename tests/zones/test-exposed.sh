#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# By default, a host is restricted while one with fewer rights can write to its volumes.
source "$(dirname "$0")/../rig/rig.sh"

is_sealed() { findmnt -n -o OPTIONS "$dir/a/own" | grep -q nosymfollow; }
is_open() { ! is_sealed; }
refuses() {
    wait_until is_sealed
    expect 3 "allow.inner.qemu-args" a start web
}
accepts() {
    wait_until is_open
    expect 0 "" a start web
    expect 0 "" a stop web
}

cluster lab a b --zone inner
volume own a
stopped_guest a web "qemu.args=-smbios type=1,serial=web"

echo "# another zone alone changes nothing"
add_host edge --zone dmz
accepts

echo "# a manager distrusts a host of its zone that is none"
check a zone manager b off
refuses
check a zone manager b on
accepts

echo "# any host may write to a volume without a zone"
rig_zone='' volume common a
refuses

echo "# an upgraded host keeps its guests running, and asks"
stop_daemon a
rm a/var/lib/botella/confinement.json
start_daemon a
wait_until has_alarm a policy.trusting
expect 0 "" a start web
expect 0 "" a stop web

echo "# the administrator decides, and afterwards the default holds"
echo "restrict = no" >a/etc/botella/guest-policy.conf
wait_until no_alarm a policy.trusting
rm a/etc/botella/guest-policy.conf
wait_until has_alarm a policy.refuses
refuses
