#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# screenshot, top and snapshot create, with real QEMUs that have nothing to boot.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=tests/monitor/host.sh
source "$(dirname "$0")/host.sh"
start_host monitor 1G

b create web memory=64M agent=yes --disk 16M
b create dark memory=32M display=none --disk 16M
expect 3 "guest web is not running" b screenshot web "$dir/none.png"
json '.guests == [] and .total == 0' top
json '.consistency == "stopped" and .quiesced == false' snapshot create web
b start web
b start dark
b pause dark

echo "# screenshot"
json '.width >= 640 and .height >= 400 and .host == "alpha"' screenshot web "$dir/web.png"
[[ $(head -c 4 "$dir/web.png" | tail -c 3) == PNG ]] || fail "not a PNG file"
[[ $(stat -c '%s %a' "$dir/web.png") == "$(jq .size_bytes "$dir/last.out") 600" ]] ||
    fail "wrong size or mode"
b screenshot web - | tail -c 8 | grep -a IEND >/dev/null || fail "no whole PNG on standard output"
(cd "$dir" && b screenshot web && ls web-*Z.png)
expect 1 "cannot write $dir/missing/web.png" b screenshot web "$dir/missing/web.png"
expect 2 "leave out --json" b screenshot web - --json
expect 3 "it has no screen" b screenshot dark "$dir/none.png"
expect 1 "there is no guest nobody" b screenshot nobody "$dir/none.png"
[[ ! -e $dir/none.png ]] || fail "a failed screenshot has left a file"
[[ -z $(find "$dir/root/run" -name '*.png') ]] || fail "a temporary image is left"

echo "# top"
json '[.guests[] | [.guest, .host, .state, .memory_bytes]] ==
    [["dark", "alpha", "paused", 33554432], ["web", "alpha", "running", 67108864]] and
    all(.guests[]; .resident_bytes > 0 and .cpu_percent >= 0 and .net_rx_bytes_per_s == 0)' \
    top --sort name
expect 0 "1 of 2 guests" b top --limit 1 --on alpha
expect 2 "--sort takes cpu" b top --sort size
expect 1 "there is no host beta" b top --on beta
expect 2 "leave out --count" b top --json --count 2

echo "# an agent that is configured, but not running"
json '.agent.state == "not-running" and .addresses == []' show web
json 'has("agent") | not' show dark
json '.consistency == "crash-consistent" and (.quiesce_error | test("not running"))' \
    snapshot create web
expect 0 "warning: the snapshot is only crash-consistent" b snapshot create web
json '.consistency == "crash-consistent" and .quiesce_error == null' \
    snapshot create web --no-quiesce
json '.consistency == "crash-consistent" and .quiesce_error == null' snapshot create dark

echo "# a disk that a snapshot cannot hold"
b stop dark
printf 'disk.1.file = data.img\ndisk.1.volume = other\n' >>"$dir/volume/vms/dark/guest.conf"
expect 3 "--partial" b snapshot create dark whole
json '.snapshot == "part"' snapshot create dark part --partial
expect 3 "disk.1" b clone dark copy
expect 3 "disk.1" b clone dark copy --snapshot part
