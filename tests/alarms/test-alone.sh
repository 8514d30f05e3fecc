#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host that is no manager clears the alarms that it has sent by itself, also after a restart.
source "$(dirname "$0")/../rig/rig.sh"
is_closed() { ! told_is_open "$1"; }

cluster lab a --zone inner --profile fast
add_host b --zone dmz
watch_alarms a
wait_until holds 'tostring | contains("told-hook")' b alarm show

power_off a
wait_until told_is_open '^host[.]silent host a '
wait_until grep '"raised":9' b/var/lib/botella/alarms-sent.json

echo "# after a restart, it neither clears nor repeats what still stands"
told_mark
power_off b
power_on b
wait_until holds '.sender == "b"' b alarm show
holds_for 3 told_is_open '^host[.]silent host a '
is "$(told_new | grep -c '^host[.]silent')" 0

echo "# the cause ends while it is off"
power_off b
power_on a
power_on b
wait_until is_closed '^host[.](silent|disconnected) .*host a\b'
