# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # bench.sh, lib.sh and backup.sh set these
# What a scrub at its default pace adds to the 99th percentile of a guest's latency.  The guest
# reads and writes 4 KiB at random, 1,000 times a second each, in the disk that is being checked.
# "idle" has the snapshot that the scrub keeps, and "bare" is a guest that was never scrubbed.

# shellcheck source=bench/backup.sh
. "$top/bench/backup.sh"

# scrub_load HOW ROUND
scrub_load() {
    local direction
    backup_fio "$work/volume/vms/web/disk0.img" --rw=randrw --bs=4k --direct=1 --rate_iops=1000 \
        --time_based --runtime=$((quick ? 2 : 8)) --randseed="$((${#1} + $2 * 100))"
    for direction in read write; do
        result scrub "$direction" "$1" "$2" "$(jq \
            "{p99_us: (.jobs[0].$direction.clat_ns.percentile[\"99.000000\"] / 1000)}" \
            "$work/fio.json")"
    done
}

scrub_renew() {
    backup_cli volume scrub bench --rate 2000 >"$work/timed.out" 2>&1 ||
        die "scrub: $(<"$work/timed.out")"
}

scrub_busy() {
    spawn scrub "$BENCH_BUILD/cli/botella" volume scrub bench --root "$work/host"
    sleep 1
    scrub_load scrub "$1"
    kill -0 "$spawned" || die "the scrub ended too early: $(<"$work/scrub.log")"
    wait "$spawned" || die "scrub: $(<"$work/scrub.log")"
    forget "$spawned"
}

scrub_idle() {
    sleep 1
    scrub_load idle "$1"
    scrub_renew
}

bench_scrub() {
    local round order how
    backup_mib=$((quick ? 192 : 512))
    backup_host
    backup_cli volume scrub bench --every 0 --metadata-only >/dev/null

    for ((round = 1; round <= ${rounds_given:-5}; round++)); do
        say "scrub: round $round"
        backup_guest web "$backup_mib"
        scrub_load bare "$round"
        scrub_renew

        order=(idle busy)
        ((round % 2)) || order=(busy idle)
        for how in "${order[@]}"; do "scrub_$how" "$round"; done
        backup_cli delete web --all --purge --yes >/dev/null
    done
    reap "$backup_daemon"
    volume_down volume "$backup_volume"
    summary scrub idle p99_us >"$work/scrub.json"
}

show_scrub() {
    jq -r '
        def fixed: . * 100 | round / 100;
        "The 99th percentile of latency, and its ratio to idle (lowest to highest round)",
        (.[] | "  \(.what), \(.target): \(.p99_us | round) us, \(.ratio | fixed)"
            + " (\(.ratio_min | fixed) to \(.ratio_max | fixed))")
        ' "$work/scrub.json"
}
