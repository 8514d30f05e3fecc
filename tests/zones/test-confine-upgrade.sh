#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A standby of two zones is upgraded first, while a guest with a host path and qemu.args runs on an
# old host.  The alarm has the lines that make it fail over again.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=tests/zones/hosts.sh
source "$(dirname "$0")/hosts.sh"
# shellcheck source=tests/migration/released.sh
source "$(dirname "$0")/../migration/released.sh"
((release_protocol < 3)) || exit 0 # that release confines guests itself
own_network
begin confine-upgrade

add_host spare intranet,dmz --standby
add_host edge dmz
add_volume outer dmz edge spare
old=$release_build/daemon/botellad
[[ -x $old ]] || old=$release_build/cli/botellad
restart() { kill_hard "$1" && start_daemon "$@"; }
kill_hard spare
rm -f "$dir"/spare/var/lib/botella/{confinement,hardware,protocols}.json # it has seen a new edge
restart edge "$old"

on_old() { "$release_build/cli/botella" "$@" --root "$dir/edge"; }
install -m 644 <(head -c 1M /dev/zero) "$dir/tool.iso"
wait_until on_old create www memory=32M --disk 8M "cdrom.0.file=$dir/tool.iso" qemu.args=-no-hpet
expect 0 "" on_old create plain memory=32M --disk 8M
expect 0 "" on_old start www
expect 0 "" on_old start plain

echo "# the standby is upgraded"
start_daemon spare
wait_until has_alarm spare "allow.dmz.qemu-args"
wait_until has_alarm spare "shared QEMU user"
wait_until on_old migrate plain spare
expect 3 "allow.dmz.path" on_old migrate www spare
expect 0 "" on spare stop plain
expect 0 "" on spare start plain --on spare
expect 0 "" on spare migrate plain edge
[[ $(qemu_user edge plain) == 74210 ]] || fail "the old host got a user that it does not know"

echo "# the step of docs/guide/upgrade.md"
# shellcheck disable=SC2016 # the backticks are part of the alarm
{ on spare status || true; } | grep -oP 'allow\.[^`]*(?=`)' | sort -u >"$dir/proposal"
cp "$dir/proposal" "$dir/spare/etc/botella/guest-policy.conf"
lacks_alarm() { on spare list && ! has_alarm spare "$1"; }
wait_until lacks_alarm "guest-policy.conf of host"

echo "# the shared user ends with its last guest"
restart edge
wait_until on edge migrate plain spare
has_alarm spare "shared QEMU user" >/dev/null || fail "plain still has the shared user"
expect 0 "" on spare stop plain
wait_until grep -q zone_users "$dir/spare/var/lib/botella/confinement.json"
wait_until lacks_alarm "shared QEMU user"

kill_hard edge
kill_guests edge
kill_hard mount-edge-outer
wait_until holds spare 'any(.name == "www" and .state == "running" and .host == "spare")' list
(($(qemu_user spare www) > 74210)) || fail "www kept the shared user"
