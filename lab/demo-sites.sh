#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two sites and a slow, lossy link: guests write numbered records, the first site dies, the second
# takes over, and they go back.  demo-sites.awk judges by what the guests have printed.
set -euo pipefail
shopt -s inherit_errexit
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
sites_build=${LAB_BUILD:-$here/../build}
guests=(orders stock) objective_s=5 length=$((6 << 20))

usage() {
    cat <<'HELP'
Usage: sudo ./setup demo --sites
Runs two clusters on this machine, joined by a link of 20 Mbit/s with a round trip of 40 ms that
loses 1 % of its packets.  Guests write numbered records, and are replicated with an objective of
5 s.  The link and each daemon of both sites fail during a cycle.  During another, the first site
dies.  The second takes over, and the guests fail back.

Its last line is "sites: ok ..." with what was measured, or "sites: FAILED ...".
Exit status: 0 ok, 1 failed, 2 usage.
HELP
}
case $* in
'') ;;
--only-check) exit 0 ;;
-h | --help) usage && exit 0 ;;
*) echo "demo: --sites takes no other options" >&2 && exit 2 ;;
esac
[[ -n ${BOTELLA_DEMO_MOUNTS-} ]] ||
    BOTELLA_DEMO_MOUNTS=1 exec unshare --mount --propagation private "$0"
# shellcheck source=lab/sites.sh
. "$here/sites.sh"

say() { printf '\n== %s\n' "$*"; }
typed() { echo "$1# botella ${*:2}" && sites_cli "$@"; }
now() { echo $((${EPOCHREALTIME/./} / 1000)); }
note() { echo "$(now) $*" >>"$sites_dir/evidence"; }
disk() { echo "$sites_dir/$1/volume/vms/$2/disk0.img"; }

finish() {
    local status=$?
    trap '' INT TERM
    sites_down
    if ((status)); then
        rm -f "$sites_dir"/*.lun
        echo "${verdict:-sites: FAILED a step has failed} (logs in $sites_dir)"
    else
        rm -rf "$sites_dir"
        echo "$verdict"
    fi
    exit $((status != 0))
}

# witness SITE GUEST: notes each record that the guest prints there.
witness() {
    local line run=2
    while read -r line; do
        [[ $line =~ ^[0-9A-F]{8}$ ]] || continue
        if [[ $1 == main ]]; then
            run=1
            [[ ! -e $sites_dir/failback ]] || run=3
        fi
        echo "$((${EPOCHREALTIME/./} / 1000)) ack $run $2 $((16#$line))" >>"$sites_dir/evidence"
    done < <(tail -F -s 0.05 -n +1 --pid="${sites_pid[net-$1]}" \
        "$sites_dir/$1/var/lib/botella/log/$2.console.log" 2>/dev/null)
}
has_printed() { [[ $(grep -c " ack $1 $2 " "$sites_dir/evidence") -ge 20 ]]; }
all_print() {
    local guest
    for guest in "${guests[@]}"; do sites_until "$guest's records" has_printed "$1" "$guest"; done
}

# records FILE: prints the count on that disk, and how many records up to it are missing.
records() {
    local count
    dd if="$1" of="$sites_dir/records" bs=4M count=1 status=none
    count=$(od -An -tu4 -j512 -N4 "$sites_dir/records")
    od -An -v -tu4 -w512 -j512 -N$((512 * (count + 1))) "$sites_dir/records" | awk '
        NR == 1 { count = $1 }
        NR > 1 && NR <= count + 1 && $1 == NR - 1 { found++ }
        END { print count, count - found }'
}

# Reads what the second site reports as each guest's newest point.
inspect() {
    local guest uuid snapshot as_of listed found
    for guest in "${guests[@]}"; do
        listed=$(sites_cli recovery site replicas main "$guest" --json |
            jq -r '.replicas[0] | "\(.uuid) \(.points[0].snapshot) \(.current_ms)"')
        read -r uuid snapshot as_of <<<"$listed"
        found=$(records \
            "$sites_dir/recovery/volume/.replicas/main/$uuid/.snapshots/$snapshot/disk0.img")
        note point "$guest" "$found" "$as_of"
    done
}
observe() {
    local until=$((SECONDS + $1))
    note steady
    while ((SECONDS < until)); do
        inspect
        sleep 0.3
    done
    note faults
}
is_current() {
    sites_cli main site status --json |
        jq -e '.guests | length == 2 and all(.state == "ok" and .last.changed_bytes < 1048576)'
}

has_sent() { (($(sites_sent main) > $1)); }
# Changes 6 MiB, and returns while a cycle sends them.
begin_cycle() {
    local until=$((SECONDS + 60))
    before=$(sites_sent main)
    sites_scribble "$(disk main orders)" 16384 $((length >> 10))
    until has_sent $((before + (128 << 10))); do
        ((SECONDS < until)) || { echo "no cycle has begun" >&2 && return 1; }
        sleep 0.02
    done
}
check_midway() {
    ! has_sent $((before + length)) || { echo "the cycle had ended before the fault" >&2 && false; }
}

# interrupt WHAT FAULT REPAIR [SITE]
interrupt() {
    say "$1 fails during a cycle"
    begin_cycle
    "$2" "${4-}"
    check_midway
    "$3" "${4-}"
    sites_until "the second site" is_serving
    inspect
    sites_until "the rest of the cycle" has_sent $((before + length))
    sites_until "the objective" is_current
    inspect
}
cut_link() { sites_lose 100; }
mend_link() { sleep 25 && sites_lose 1; }
kill_workers() { pkill -9 -P "${sites_pid[$1]}" botella-backup; }
kill_mount() { pkill -9 -P "${sites_keeper[$1]}"; } # botella-keeper restarts it
is_serving() { sites_cli recovery site replicas main orders; }
has_no_guests() { sites_cli main list --json | jq -e 'length == 0'; }

sites_dir=$(mktemp -d /var/tmp/botella-sites.XXXXXX)
trap finish EXIT
trap 'exit 1' INT TERM
say "two sites"
sites_up 2G 20
sites_lose 1
for site in main recovery; do
    sites_in $site tc qdisc add dev wan root tbf rate 20mbit burst 64k latency 100ms
    for guest in "${guests[@]}"; do
        witness $site "$guest" &
        sites_pid[witness-$site-$guest]=$!
    done
done
typed recovery site invite main --volume recovery-array 2>/dev/null >"$sites_dir/token"
head -n 1 "$sites_dir/token"
echo "main# botella site pair recovery <token"
tail -n 1 "$sites_dir/token" | sites_cli main site pair recovery
typed main site set recovery switchover=yes
for guest in "${guests[@]}"; do
    sites_guest "$guest" 64M
    typed main start "$guest"
done
typed main site protect recovery --all --rpo ${objective_s}s
all_print 1
sites_until "the first points" is_current
observe 15
typed main site status

interrupt "the link" cut_link mend_link
for site in main recovery; do
    interrupt "botellad of $site" sites_kill sites_start_daemon $site
    interrupt "botella-backup of $site" kill_workers true $site
    interrupt "mount.botella of $site" kill_mount true $site
done
observe 15

say "the first site dies during a cycle"
begin_cycle
note death
sites_in main ip link set wan down
check_midway
sites_power_off main
inspect
began=$(now)
typed recovery site failover main --all --yes
failover_ms=$(($(now) - began))
all_print 2

say "it returns, and its copies become replicas"
before=$(sites_sent recovery)
sites_in main ip link set wan up
sites_power_on main
sites_until "the replicas" has_no_guests
typed main site replicas recovery orders

say "failback"
touch "$sites_dir/failback"
typed recovery site failback main --force --yes # these guests have no power button
failback_bytes=$(($(sites_sent recovery) - before))
all_print 3
for guest in "${guests[@]}"; do
    sites_cli main stop "$guest" >/dev/null
    note disk "$guest" "$(records "$(disk main "$guest")")"
done
echo
verdict=$(sort -sn -k1,1 "$sites_dir/evidence" | awk -f "$here/demo-sites.awk" \
    -v objective_ms=$((objective_s * 1000)) -v failover_ms=$failover_ms \
    -v failback_bytes=$failback_bytes)
