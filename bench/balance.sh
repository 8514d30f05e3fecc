# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # bench.sh and lib.sh set them
# Load balancing in a simulation (balance-sim.c), beside no balancing and a greedy policy.

bench_balance() {
    local round
    for ((round = 1; round <= rounds; round++)); do
        say "balance: seed $round of $rounds"
        "$BENCH_BUILD/bench/balance-sim" "$round" |
            jq -c --argjson round "$round" '{bench: "balance", round: $round} + .' >>"$work/results"
    done
    summary balance none deviation_percent >"$work/balance.json"
}

show_balance() {
    echo "A day of 64 hosts and 2,000 guests; CPU load in percent of a host, averaged over the day"
    printf '%-8s %5s %10s %8s %10s %6s %8s %11s %9s %13s\n' policy mean deviation busiest \
        'unserved' moves returns 'GiB copied' refilled 'broken rules'
    jq -r '.[] | select(.what == "day") | [.target, .mean_percent, .deviation_percent,
        .peak_percent, .starved_percent, .moves, .returns, .copied_gib, .refilled, .broken] |
        @tsv' "$work/balance.json" |
        awk '{ printf "%-8s %5.1f %10.1f %8.1f %10.3f %6d %8d %11d %9d %13d\n",
            $1, $2, $3, $4, $5, $6, $7, $8, $9, $10 }'
    echo "CPU time of the slowest plan of any seed (target: 1000 ms)"
    jq -rs 'map(select(.bench == "balance" and .slowest_ms > 0)) | group_by(.target)[] |
        max_by(.slowest_ms) | [if .what == "day" then "during the day" else .target end,
        .slowest_ms] | @tsv' "$work/results" | awk -F '\t' '{ printf "%-26s %7.1f ms\n", $1, $2 }'
}
