# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh sets top, work and the options
# LUN commands of guest operations, and their longest sequential chain (tests/trips/).

# trips_run TARGET BUILD DELAY_MS
trips_run() {
    say "trips: $1, with $3 ms added to each LUN command"
    builddir=$2 TMPDIR=$BENCH_DATA TRIPS_ROUNDS=$rounds TRIPS_DELAY_MS=$3 \
        "$top/tests/trips/measure.sh" >"$work/trips.out" 2>"$work/trips.log" ||
        die "trips: $1 failed: $(cat "$work/trips.log" "$work/trips.out")"
    jq -c --arg target "$1" ". + {target: \$target, delay_ms: $3}" "$work/trips.out" \
        >>"$work/trips.counts"
}

trips_measure() {
    trips_run "$1" "$2" 10
    ((!cross_check)) || trips_run "$1" "$2" 0
}

bench_trips() {
    trips_measure botella "$BENCH_BUILD"
    [[ -z $baseline ]] || trips_measure baseline "$baseline"
    jq -s 'def median: sort | (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
        map(.what) as $order | group_by([.what, .target]) | map(
            map(select(.delay_ms > 0)) as $slow | map(select(.delay_ms == 0).ms) as $fast
            | (.[0] | {what, target}) + {
                commands: ($slow | map(.commands) | min), caws: ($slow | map(.caws) | min),
                chain: ($slow | map(.chain) | min), chain_max: ($slow | map(.chain) | max),
                rounds: ($slow | length),
                by_delay: (if $fast == [] then null else
                    (($slow | map(.ms) | median) - ($fast | median)) / $slow[0].delay_ms | round
                    end)})
        | sort_by(.what as $what | $order | index($what))' "$work/trips.counts" >"$work/trips.json"
}

show_trips() {
    echo "LUN round trips: the lowest count of the rounds, as background work only adds to it"
    jq -r '["operation", "build", "commands", "CAWs", "chain", "highest", "by delay"],
        (.[] | [.what, .target, .commands, .caws, .chain, .chain_max, .by_delay // "-"]) | @tsv' \
        "$work/trips.json" |
        awk -F '\t' '{ printf "%-14s %-9s %8s %5s %6s %8s %9s\n", $1, $2, $3, $4, $5, $6, $7 }'
}
