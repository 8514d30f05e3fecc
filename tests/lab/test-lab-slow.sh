#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest's life on an array that takes 50 ms more for every command, with both lock methods.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77

# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

# step HOST ARGUMENT...
step() {
    test_say "$1: botella ${*:2}"
    on "$1" 900 botella "${@:2}" 2>&1 | tee -a "$LAB_DIR/output" | sed '/array is slow/d' ||
        test_fail "botella ${*:2}"
}

make_slow_volume() {
    local host
    on h1 120 mkfs.botella --quiet --label fast --zone intranet --slots 4 "$@" "$(array_source)"
    for host in h1 h2 h3; do
        on $host 300 mount --mkdir -t botella "$(array_source)" "$VOLUME" \
            -o "debug-filter=record:$(writes_of $host);delay:50:any"
        until_true 60 "botellad on $host to see the volume" volume_seen $host
    done
}

live_and_fail_over() {
    local boot last
    step h1 create "$GUEST" memory=192M boot.kernel=vmlinuz boot.initrd=initrd.gz --disk 256M \
        "boot.append=console=ttyS0 quiet no_timer_check panic=-1 mitigations=off \
guest.ip=$GUEST_IP" nic.0.network=br0
    mkdir -p "$LAB_DIR/guest" "$LAB_DATA/backup"
    guest_image_make "$LAB_DIR/guest"
    on h1 600 cp "$LAB_DIR"/guest/{vmlinuz,initrd.gz} "$VOLUME/vms/$GUEST/"
    step h1 start "$GUEST" --on h1
    goes_on h1 300
    boot=$(boot_id h1)
    step h3 migrate "$GUEST" h2
    lives_on h2 "$boot"
    step h1 snapshot create "$GUEST" one
    step h1 backup run "$GUEST" --to "$LAB_DATA/backup"
    step h2 migrate "$GUEST" h1
    lives_on h1 "$boot"
    grep -qE 'array is slow: [0-9]+ ms' "$LAB_DIR/output" || test_fail "no command showed the wait"

    test_say "h1 is killed"
    kill_host h1
    last=$(last_record h1)
    goes_on h3 600 "$last"
    comes_back_on h3 "$boot" "$last"
    judge h3 --snapshots 2
}

for method in ${CASES:-caw reserve6}; do
    test_say "locks by $method"
    lab down
    if [[ $method == caw ]]; then
        lab up --hosts 3 --array uml --size 2G --profile safe
        make_slow_volume
    else
        lab up --hosts 3 --array tgt --size 2G --profile safe
        make_slow_volume --lockop reserve6 --fence time
    fi
    live_and_fail_over
done
