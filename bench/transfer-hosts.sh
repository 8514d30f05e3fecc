#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# For transfer.sh: migrates a full guest $ROUNDS times between two hosts on the loopback interface,
# and prints a line of JSON for each.  With $BOTELLA_RELEASE, the hosts run that release.
source "$(dirname "$0")/../tests/rig/rig.sh"
if [[ -n ${BOTELLA_RELEASE:-} ]]; then
    source "$srcdir/tests/rig/released.sh"
    build_of=([h1]=$release_build [h2]=$release_build)
fi
mib=512

qemu_on() { jq .pid "$dir/$1/run/botella/guests/full/state.json"; }

# The CPU time of the QEMU on that host, and of all that have exited.
ticks() {
    awk '{ sum += $16 + $17 } NR == 1 { sum += $14 + $15 } END { print sum }' \
        "/proc/$(qemu_on "$1")/stat" "/proc/${running[h1]}/stat" "/proc/${running[h2]}/stat"
}

# QEMU skips pages of zeros.  The firmware uses the first and the last MiB.
fill() {
    local from to
    while IFS='- ' read -r from to _; do
        (((0x$to - 0x$from + 8192) >> 20 == mib)) || continue
        dd of="/proc/$1/mem" bs=1M count=$((mib - 2)) seek=$((0x$from + (1 << 20))) conv=notrunc \
            iflag=fullblock oflag=seek_bytes status=none < <(yes)
        return
    done < <(grep ' rw-' "/proc/$1/maps")
    fail "the guest's memory was not found"
}

cluster bottle h1 h2 --zone here
volume here h1 h2 >&2
running_guest h1 full memory=${mib}M "disk.0.backend=$BACKEND" >&2
fill "$(qemu_on h1)"
for ((round = 1; round <= ROUNDS; round++)); do
    from=h$((2 - round % 2)) to=h$((1 + round % 2))
    before=$(ticks $from)
    on $from migrate full $to --json >"$dir/last.out" 2>"$dir/last.err"
    jq -nc --argjson ticks $(($(ticks $to) - before)) --argjson hz "$(getconf CLK_TCK)" \
        "{round: $round, mib_per_cpu_s: ($((mib - 2)) * \$hz / \$ticks)}"
done
