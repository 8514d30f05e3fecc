#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A command that is passed on to a botellad that hangs ends, and says that its outcome is unknown.
source "$(dirname "$0")/../rig/rig.sh"
cluster lab a b --zone z
volume v a b
running_guest b web

kill -STOP "${running[b]}"
expect 4 "host b" timeout 200 "$builddir/cli/botella" migrate web a --root "$dir/a"
wait_until has_alarm a host.disconnected

echo "# it continues"
kill -CONT "${running[b]}"
wait_until no_alarm a host.disconnected
wait_until holds '.state == "running"' a show web
is "$(pgrep -cf 'guest=web,')" 1
