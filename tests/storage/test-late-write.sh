#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# With fence = time, the kernel of a host that has stalled or lost its mount.botella does not
# deliver a write after the others have taken over.  There is no watchdog here.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/array.sh"
need nft ss
wire a b
cluster lab a b
portal=10.9.0.250
ip address add $portal/24 dev lan
start_array
add_lun 1
check a volume create fast "$(lun 1)" --quick --profile fast --watchdog off
wait_until shares fast a b

# put HOST WORD
put() {
    printf '%4096s' "$2" |
        dd of="$1/vmfs/fast/file" bs=4k iflag=fullblock oflag=direct conv=notrunc,fsync status=none
}
# Whether the kernel of b has more than a block to send to the array.
holds_a_write() { within b ss -Htn "dst $portal" | awk '$3 > 4096 { n++ } END { exit !n }'; }

check put b first
nft "table ip cable { chain in { type filter hook input priority 0;
    ip saddr ${address_of[b]} tcp dport 3260 meta length > 1000 drop; }; }"
put b late 2>/dev/null &
wait_until holds_a_write
echo 1 >"$BOTELLA_SANDBOX/b/cgroup.freeze"

wait_until put a newer
! holds_a_write || fail "the kernel of b would still deliver its write"
nft delete table ip cable
holds_for 3 grep -q newer a/vmfs/fast/file
power_off b
