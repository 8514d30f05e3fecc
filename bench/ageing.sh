# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh and lib.sh set the variables
# Sequential reads of a disk after many cycles of a snapshot, 32 random writes of 4 KiB and the
# deletion of the previous snapshot, as replication leaves it; beside a disk that was written once.

# shellcheck source=/dev/null
. "$top/bench/snapshots.sh"

read -r -a ageing_formats <<<"${AGEING_FORMATS:-copy partial-cow}"
ageing_cycles=$((quick ? 50 : 1000))
snapshots_mib=$((quick ? 32 : 256))

ageing_wear() {
    local cycle i
    snapshots_connect ageing
    RANDOM=7
    for ((cycle = 1; cycle <= ageing_cycles; cycle++)); do
        snapshots_call snapshot.create "{\"path\":\"aged\",\"snapshot\":\"s$cycle\"}"
        for ((i = 0; i < 32; i++)); do
            echo "write -q $(((RANDOM << 15 | RANDOM) % (snapshots_mib * 256) * 4096)) 4k"
        done >"$work/writes"
        qemu-io -f raw -t none "$work/ageing/aged" <"$work/writes" >"$work/qemu-io.log" 2>&1 ||
            die "cannot write: $(tail -n 1 "$work/qemu-io.log")"
        ((cycle == 1)) ||
            snapshots_call snapshot.delete "{\"path\":\"aged\",\"snapshot\":\"s$((cycle - 1))\"}"
    done
    snapshots_call snapshot.delete "{\"path\":\"aged\",\"snapshot\":\"s$ageing_cycles\"}"
    reap "$snapshots_ctl_PID"
    sleep 3 # for the background copies and the freeing of space
}

# ageing_read DISK: prints the figures.
ageing_read() {
    local disk=$work/ageing/$1
    : >"$work/trace"
    fio --name=load --filename="$disk" --rw=read --bs=1M --iodepth=8 --loops=4 --direct=1 \
        --ioengine=io_uring --output-format=json --output="$work/fio.json" || die "fio failed"
    jq -c --argjson reads "$(awk '$4 == "read" && $5 >= 8388608' "$work/trace" | wc -l)" \
        --argjson space "$(stat -c '%b * %B / %s' "$disk" | jq -n -f /dev/stdin)" \
        '.jobs[0].read | {iops, commands: ($reads / .total_ios), $space}' "$work/fio.json"
}

# ageing_measure FORMAT LUN MOUNT-OPTIONS
ageing_measure() {
    local round disk
    volume_up ageing "$work/ageing.img" "$3"
    for disk in fresh aged; do touch "$work/ageing/$disk"; done # takes its lock
    for ((round = 1; round <= rounds; round++)); do
        for disk in fresh aged; do
            result ageing "$2/$1" "$disk" "$round" "$(ageing_read "$disk")"
        done
    done
    volume_down ageing "$volume_pid"
}

bench_ageing() {
    local format features
    for format in "${ageing_formats[@]}"; do
        say "ageing: $format, $ageing_cycles cycles"
        features=()
        [[ $format != copy ]] || features=(--disable partial-cow)
        rm -f "$work/ageing.img"*
        truncate -s 32G "$work/ageing.img"
        "$BENCH_BUILD/mkfs.botella" -q -L ageing --slots 4 "${features[@]}" "$work/ageing.img"
        volume_up ageing "$work/ageing.img"
        snapshots_fill "$work/ageing/aged"
        ageing_wear
        snapshots_fill "$work/ageing/fresh"
        volume_down ageing "$volume_pid"
        ageing_measure "$format" file nosuid
        ageing_measure "$format" delay "debug-filter=delay-us:500;trace:$work/trace"
        "$BENCH_BUILD/fsck.botella" "$work/ageing.img" >"$work/fsck.log" ||
            die "fsck found damage: $(<"$work/fsck.log")"
    done
    summary ageing fresh iops >"$work/ageing.json"
}

show_ageing() {
    echo "1 MiB sequential reads at depth 8 of $snapshots_mib MiB, after $ageing_cycles cycles"
    jq -r '.[] | [.what, .target, .iops, .ratio, .ratio_min, .ratio_max, .space, .commands]
        | @tsv' "$work/ageing.json" | awk -F '\t' '
        BEGIN { printf "%26s %7s  %-16s %s\n", "", "MiB/s", "to a fresh disk",
                    "space to size  LUN reads per MiB" }
        { printf "  %-18s %-5s %7d  %.2f (%.2f-%.2f) %13.2f", $1, $2, $3, $4, $5, $6, $7 }
        $8 > 0 { printf " %18.1f", $8 }
        { print "" }'
}
