#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A standby of two zones is upgraded first, while a guest with a host path and qemu.args runs on an
# old host.  The alarm has the lines that make it fail over again.
source "$(dirname "$0")/../rig/rig.sh"
releases=(dc0ca66 b048a8a) # later ones confine guests themselves
source "$srcdir/tests/rig/released.sh"

cluster lab spare --zone intranet,dmz --standby
add_host edge --zone dmz
volume outer edge spare --zone dmz
kill_hard spare
rm -f "$dir"/spare/var/lib/botella/{confinement,hardware,protocols}.json # it has seen a new edge
kill_hard edge
build_of=([edge]=$release_build)
start_daemon edge

install -m 644 <(head -c 1M /dev/zero) "$dir/tool.iso"
wait_until on edge create www memory=32M --disk 8M "cdrom.0.file=$dir/tool.iso" qemu.args=-no-hpet
expect 0 "" on edge create plain memory=32M --disk 8M
expect 0 "" on edge start www
expect 0 "" on edge start plain

echo "# the standby is upgraded"
start_daemon spare
wait_until alarm_says spare "allow.dmz.qemu-args"
wait_until alarm_says spare "shared QEMU user"
wait_until on edge migrate plain spare
expect 3 "allow.dmz.path" on edge migrate www spare
expect 0 "" on spare stop plain
expect 0 "" on spare start plain --on spare
expect 0 "" on spare migrate plain edge
[[ $(qemu_user edge plain) == 74210 ]] || fail "the old host got a user that it does not know"

echo "# the step of docs/guide/upgrade.md"
# shellcheck disable=SC2016 # the backticks are part of the alarm
{ on spare status || true; } | grep -oP 'allow\.[^`]*(?=`)' | sort -u >"$dir/proposal"
cp "$dir/proposal" "$dir/spare/etc/botella/guest-policy.conf"
wait_until no_alarm_says spare "guest-policy.conf of host"

echo "# the shared user ends with its last guest"
kill_hard edge
build_of=()
start_daemon edge
wait_until on edge migrate plain spare
alarm_says spare "shared QEMU user" >/dev/null || fail "plain still has the shared user"
expect 0 "" on spare stop plain
wait_until grep -q zone_users "$dir/spare/var/lib/botella/confinement.json"
wait_until no_alarm_says spare "shared QEMU user"

power_off edge
wait_until holds 'any(.name == "www" and .state == "running" and .host == "spare")' on spare list
(($(qemu_user spare www) > 74210)) || fail "www kept the shared user"
