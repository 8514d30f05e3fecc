#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# screenshot, top and snapshot create, with real QEMUs that have nothing to boot.
source "$(dirname "$0")/../rig/rig.sh"
add_bridges br0
cluster bottle a=alpha
volume here a --size 1G

a create web memory=64M agent=yes --disk 16M
a create dark memory=32M display=none --disk 16M
expect 3 "guest web is not running" a screenshot web "$dir/none.png"
assert '.guests == [] and .total == 0' a top
assert '.consistency == "stopped" and .quiesced == false' a snapshot create web
a start web
a start dark
a pause dark

echo "# screenshot"
assert '.width >= 640 and .height >= 400 and .host == "alpha"' a screenshot web "$dir/web.png"
[[ $(head -c 4 "$dir/web.png" | tail -c 3) == PNG ]] || fail "not a PNG file"
[[ $(stat -c '%s %a' "$dir/web.png") == "$(jq .size_bytes "$dir/last.out") 600" ]] ||
    fail "wrong size or mode"
a screenshot web - | tail -c 8 | grep -a IEND >/dev/null || fail "no whole PNG on standard output"
(cd "$dir" && a screenshot web && ls web-*Z.png)
expect 1 "cannot write $dir/missing/web.png" a screenshot web "$dir/missing/web.png"
expect 2 "leave out --json" a screenshot web - --json
expect 3 "it has no screen" a screenshot dark "$dir/none.png"
expect 1 "there is no guest nobody" a screenshot nobody "$dir/none.png"
[[ ! -e $dir/none.png ]] || fail "a failed screenshot has left a file"
[[ -z $(find "$dir/a/run" -name '*.png') ]] || fail "a temporary image is left"

echo "# top"
assert '[.guests[] | [.guest, .host, .state, .memory_bytes]] ==
    [["dark", "alpha", "paused", 33554432], ["web", "alpha", "running", 67108864]] and
    all(.guests[]; .resident_bytes > 0 and .cpu_percent >= 0 and .net_rx_bytes_per_s == 0)' a \
    top --sort name
expect 0 "1 of 2 guests" a top --limit 1 --on alpha
expect 2 "--sort takes cpu" a top --sort size
expect 1 "there is no host beta" a top --on beta
expect 2 "leave out --count" a top --json --count 2

echo "# an agent that is configured, but not running"
assert '.agent.state == "not-running" and .addresses == []' a show web
assert 'has("agent") | not' a show dark
assert '.consistency == "crash-consistent" and (.quiesce_error | test("not running"))' a \
    snapshot create web
expect 0 "warning: the snapshot is only crash-consistent" a snapshot create web
assert '.consistency == "crash-consistent" and .quiesce_error == null' a \
    snapshot create web --no-quiesce
assert '.consistency == "crash-consistent" and .quiesce_error == null' a snapshot create dark

echo "# a disk that a snapshot cannot hold"
a stop dark
printf 'disk.1.file = data.img\ndisk.1.volume = other\n' >>"$dir/a/here/vms/dark/guest.conf"
expect 3 "--partial" a snapshot create dark whole
assert '.snapshot == "part"' a snapshot create dark part --partial
expect 3 "disk.1" a clone dark copy
expect 3 "disk.1" a clone dark copy --snapshot part
