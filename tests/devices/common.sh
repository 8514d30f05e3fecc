# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with the rig
# For the tests of the devices of the guest "web".
[[ -c /dev/net/tun ]] || skip "needs /dev/net/tun"
supervised=1
add_bridges br0 br1

# shown FILTER
shown() { get "$1" on "${asked:-a}" show web; }
has_field() { [[ $(shown "$1") == "$2" ]]; }
# applies HOW COMMAND...
applies() { assert ".applied == \"$1\"" "${@:2}"; }
console() { cat "$dir"/?/var/lib/botella/log/web.console.log; }
