#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# For transfer.sh: two clusters on the loopback interface, of this build and of $BOTELLA_RELEASE,
# take turns in migrating a guest of $MIB.  It prints a line of JSON for each migration.
source "$(dirname "$0")/../tests/rig/rig.sh"
source "$srcdir/tests/rig/released.sh"
source "$srcdir/tests/migration/common.sh"
build_of=([old1]=$release_build [old2]=$release_build)

# measure CLUSTER TARGET ROUND
measure() {
    local from=$1$((2 - $3 % 2)) to=$1$((1 + $3 % 2))
    "$srcdir/bench/transfer-meter.py" "${build_of[$from]:-$builddir}/cli/botella" \
        migrate full "$to" --root "$dir/$from" >"$dir/last.out" 2>"$dir/last.err"
    jq -c "map_values(. * 1024 / $((MIB - 2))) + {target: \"$2\", round: $3}" "$dir/last.out"
}

for name in old new; do
    cluster $name ${name}1 ${name}2 --zone $name --profile safe
    volume $name ${name}1 ${name}2 >&2
    full_guest ${name}1 full "$MIB" >&2
done
for ((round = 1; round <= ROUNDS; round++)); do
    measure old qemu-tls $round
    measure new botella $round
done
