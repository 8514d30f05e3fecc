#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# `host facts` follows the paths to a LUN, and a network change that cuts them is reverted.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
# shellcheck source=/dev/null
. "${srcdir:?}/tests/interfaces/ifupdown.sh"
test_requires
ifupdown_fetch || test_skip "Debian's package ifupdown cannot be downloaded"
trap test_ended EXIT
trap 'exit 1' INT TERM

b() { on h1 200 botella "$@"; }
paths_are() { [[ $(b host facts --json | jq -r '[.luns[].paths[].state] | join(" ")') == "$1" ]]; }

lab down
lab up --hosts 1 --array uml --size 1G --no-cluster
ifupdown_lab_host h1
cat >>"${LAB_DIR:?}/h1/ifupdown/network/interfaces" <<CONFIG
iface san0 inet static
    address ${SAN_PREFIX:?}.11/24
CONFIG
b init lab --address "$(cluster_address h1)"
cluster_start h1
lab admit h1
source=$(array_source)
source=${source/:3260/:3260,${ARRAY_ADDRESS:?}:3261}
on h1 120 mkfs.botella --quiet --label fast --slots 4 "$source"
on h1 60 mount --mkdir -t botella "$source" /vmfs/fast
until_true 60 "two paths" paths_are "up up"

test_say "the second path fails, and comes back"
lab_net_on h1 nft "add table inet cut
    add chain inet cut out { type filter hook output priority 0; }
    add rule inet cut out tcp dport 3261 drop"
until_true 120 "a path that is down" paths_are "up down"
lab_net_on h1 nft delete table inet cut
until_true 120 "two paths again" paths_are "up up"

test_say "the address for storage moves to a bridge that does not work"
move=(interface add h1 bridge br-san --ports san0 --move-addresses --timeout 3)
refused 3 "evacuate it first" b "${move[@]}"
b host maintenance h1 on
fault=$LAB_DIR/h1/ifupdown/network/if-up.d/fault
# shellcheck disable=SC2016 # ifup sets it
printf '#!/bin/sh\ntest $IFACE != br-san || bridge link set dev san0 state 0\n' >"$fault"
chmod +x "$fault"
refused 1 "lost contact with the array of volume fast .* reverted" b "${move[@]}"
until_true 120 "two paths after the revert" paths_are "up up"

test_say "and to one that does"
rm "$fault"
b "${move[@]}"
on h1 120 dd if=/dev/zero of=/vmfs/fast/probe bs=4k count=1 conv=fsync status=none
