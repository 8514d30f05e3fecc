# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Writing into thin space beside writing over what is there: each block of a new sparse file once, then the same once more. Beside
# it the file system below, which does the same with its own sparse files.

declare -A thin_title=([seq]="1 MiB sequential, depth 8" [synced]="the same, with a sync at the end"
    [rnd]="4 KiB random, depth 32, each block once")

thin_setup() {
    truncate -s $((size_mib * 2 + 2048))M "$work/thin.img"
    "$BENCH_BUILD/mkfs.botella" -q -L thin --slots 4 "$work/thin.img"
    volume_up thin "$work/thin.img"
    thin_pid=$volume_pid
}

# thin_load FILE WHAT: writes all of it once.
thin_load() {
    local shape=(--rw=write --bs=1M --iodepth=8 --size="${size_mib}M")
    [[ $2 != synced ]] || shape+=(--end_fsync=1)
    [[ $2 != rnd ]] || shape=(--rw=randwrite --bs=4k --iodepth=32 --size="${thin_random_mib}M")
    sync
    fio --name=load --filename="$1" "${shape[@]}" --ioengine=io_uring --direct=1 --overwrite=0 --fallocate=none --randseed=7 \
        --output-format=json --output="$work/fio.json" || die "fio failed on $1"
    jq -c '.jobs[0].write | {iops: .iops, mean_us: (.lat_ns.mean / 1000), p99_us: (.clat_ns.percentile["99.000000"] / 1000)}' \
        "$work/fio.json"
}

bench_thin() {
    local round what where file
    thin_random_mib=$((quick ? 16 : 128))
    thin_setup
    for ((round = 1; round <= rounds; round++)); do
        say "thin: round $round of $rounds"
        for what in seq synced rnd; do
            for where in botella below; do
                file=$work/thin/disk
                [[ $where == botella ]] || file=$work/thin-below.img
                rm -f "$file"
                truncate -s "${size_mib}M" "$file"
                result thin "$what" "$where first" "$round" "$(thin_load "$file" "$what")"
                result thin "$what" "$where again" "$round" "$(thin_load "$file" "$what")"
                rm "$file"
            done
        done
    done
    volume_down thin "$thin_pid"
    "$BENCH_BUILD/fsck.botella" "$work/thin.img" >"$work/fsck.log" || die "fsck found damage: $(cat "$work/fsck.log")"
    summary thin =again iops >"$work/thin.json"
}

show_thin() {
    local what
    for what in seq synced rnd; do
        echo "${thin_title[$what]}"
        jq -r --arg what "$what" '.[] | select(.what == $what) | [.target, (.iops | round), (.ratio * 100 | round / 100),
               (.ratio_min * 100 | round / 100), (.ratio_max * 100 | round / 100), (.mean_us | round), (.p99_us | round)] | @tsv' \
            "$work/thin.json" |
            awk -F'\t' 'BEGIN { printf "  %-16s %9s  %-22s %8s %8s\n", "", "IOPS", "ratio to rewriting", "mean us", "p99 us" }
                { printf "  %-16s %9s  %.2f (%.2f - %.2f)     %8s %8s\n", $1, $2, $3, $4, $5, $6, $7 }'
    done
}
