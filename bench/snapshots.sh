# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Snapshots.  What they cost to have: a fully mapped disk of 1 TiB (on a sparse file), of which snapshots and clones are made and
# deleted.  What they cost to use: a disk whose snapshots each hold a 32nd of it, beside a chain of qcow2 files of the same depth.

read -r -a snapshots_depths <<<"${SNAPSHOTS_DEPTHS:-0 1 8 32}"
snapshots_whats=(read first again)
declare -A snapshots_title=([read]="4 KiB random read, depth 32" [first]="4 KiB random write, depth 32, each block once"
    [again]="the same blocks again")

# --- a disk of 1 TiB ------------------------------------------------------------------------------------------------------------

# One connection for all calls, so that no start of a program is measured.
snapshots_connect() {
    coproc snapshots_ctl { exec socat - "UNIX:$work/run/$1.sock"; }
    bench_pids+=("$snapshots_ctl_PID")
}

snapshots_call() {
    printf '{"id":1,"call":"%s","args":%s}\n' "$1" "$2" >&"${snapshots_ctl[1]}"
    read -r -t 600 -u "${snapshots_ctl[0]}" answer || die "$1 has no answer"
    [[ $answer == *'"result"'* ]] || die "$1: $answer"
}

snapshots_written() { awk '$1 == "write_bytes:" { printf "%d", $2 / 4096 }' "/proc/$volume_pid/io"; }

# snapshots_timed WHAT ROUND COMMAND...: how long it takes, and how many blocks of 4 KiB are written until then.
snapshots_timed() {
    local before began us
    before=$(snapshots_written)
    began=${EPOCHREALTIME/./}
    "${@:3}"
    us=$((${EPOCHREALTIME/./} - began))
    result huge "$1" volume "$2" "{\"us\": $us, \"blocks\": $(($(snapshots_written) - before))}"
}

# snapshots_settle BYTES: waits until so much is free.
snapshots_settle() {
    local answer free
    while :; do
        snapshots_call volume.usage '{}'
        free=${answer#*'"free_bytes":'}
        ((${free%%[,\}]*} < $1)) || return 0
        sleep 0.05
    done
}

snapshots_spread() {
    local i
    for ((i = 0; i < 1000; i++)); do echo "write -q $(((i * 7919 % 65536) << 24)) 4k"; done |
        qemu-io -f raw -t none "$work/huge/disk" >"$work/qemu-io.log" 2>&1 || die "cannot write to the disk of 1 TiB"
}

snapshots_huge() {
    local round=$1 answer
    rm -f "$work/huge.img"*
    truncate -s 1100G "$work/huge.img"
    "$BENCH_BUILD/mkfs.botella" -q -L huge --slots 4 "$work/huge.img"
    volume_up huge "$work/huge.img"
    snapshots_connect huge
    snapshots_timed allocate "$round" fallocate -l 1T "$work/huge/disk"
    snapshots_timed snapshot "$round" snapshots_call snapshot.create '{"path":"disk","snapshot":"one"}'
    snapshots_timed clone "$round" snapshots_call snapshot.clone '{"path":"disk","snapshot":"one","to":"clone"}'
    snapshots_timed unclone "$round" rm "$work/huge/clone"
    snapshots_spread
    snapshots_timed delete "$round" snapshots_call snapshot.delete '{"path":"disk","snapshot":"one"}'
    snapshots_timed remove "$round" rm "$work/huge/disk"
    reap "$snapshots_ctl_PID"
    volume_down huge "$volume_pid"
}

# --- depth ----------------------------------------------------------------------------------------------------------------------

# snapshots_change FORMAT FILE LAYER: writes a 32nd of the disk, in pieces of 64 KiB all over it.
snapshots_change() {
    local i pieces=$((snapshots_mib * 16))
    for ((i = $3; i < pieces; i += 32)); do echo "write -q $((i * 65536)) 64k"; done |
        qemu-io -f "$1" -t none "$2" >"$work/qemu-io.log" 2>&1 || die "cannot write to $2: $(tail -n 1 "$work/qemu-io.log")"
}

snapshots_fill() {
    fio --name=fill --filename="$1" --rw=write --bs=1M --iodepth=8 --ioengine=io_uring --direct=1 --size="${snapshots_mib}M" \
        --output=/dev/null || die "cannot write $1"
}

# snapshots_load FILE WHAT
snapshots_load() {
    local shape=(--rw=randwrite --size="${snapshots_mib}M" --io_size="$((snapshots_mib / 4))M" --randseed=7)
    [[ $2 != read ]] || shape=(--rw=randread --size="${snapshots_mib}M" --time_based --runtime="$seconds" --norandommap)
    fio --name=load --filename="$1" "${shape[@]}" --bs=4k --iodepth=32 --ioengine=io_uring --direct=1 --output-format=json \
        --output="$work/fio.json" || die "fio failed on $1"
    jq -c '.jobs[0] | (if .read.total_ios > 0 then .read else .write end)
        | {iops: .iops, mean_us: (.lat_ns.mean / 1000), p99_us: (.clat_ns.percentile["99.000000"] / 1000)}' "$work/fio.json"
}

# snapshots_measure TARGET FILE DEPTH ROUND
snapshots_measure() {
    local what
    for what in "${snapshots_whats[@]}"; do
        result snapshots "$what" "$1 $3" "$4" "$(snapshots_load "$2" "$what")"
    done
}

# snapshots_botella DEPTH ROUND TARGET
snapshots_botella() {
    local layer answer disk=$work/deep/disk
    snapshots_fill "$disk"
    for ((layer = 0; layer < $1; layer++)); do
        ((layer == 0)) || snapshots_change raw "$disk" "$layer"
        snapshots_call snapshot.create "{\"path\":\"disk\",\"snapshot\":\"layer$layer\"}"
    done
    snapshots_measure "$3" "$disk" "$1" "$2"
    rm "$disk"
    snapshots_settle $((snapshots_mib * 4 << 20))
}

# Each file but the first stands on the one before it; with depth 0 there is just the first.
snapshots_qcow2() {
    local layer file=$work/layer0.qcow2 before
    qemu-img create -q -f qcow2 "$file" "${snapshots_mib}M"
    snapshots_export "$file"
    snapshots_fill "$work/chain"
    snapshots_unexport
    for ((layer = 1; layer <= $1; layer++)); do
        ((layer == 1)) || snapshots_change qcow2 "$file" $((layer - 1))
        before=$file file=$work/layer$layer.qcow2
        qemu-img create -q -f qcow2 -b "$before" -F qcow2 "$file"
    done
    snapshots_export "$file"
    snapshots_measure qcow2 "$work/chain" "$1" "$2"
    snapshots_unexport
    rm "$work"/layer*.qcow2
}

snapshots_export() {
    : >"$work/chain"
    spawn chain qemu-storage-daemon --blockdev \
        "driver=qcow2,node-name=n,file.driver=file,file.filename=$1,file.cache.direct=on,file.aio=io_uring" \
        --export "type=fuse,id=e,node-name=n,mountpoint=$work/chain,writable=on"
    snapshots_chain_pid=$spawned
    until_ready 60 qemu-storage-daemon is_mounted "$work/chain"
}

snapshots_unexport() {
    reap "$snapshots_chain_pid"
    ! is_mounted "$work/chain" || umount "$work/chain"
}

# snapshots_deep TARGET [MKFS-OPTION...]
snapshots_deep() {
    local round depth
    rm -f "$work/deep.img"*
    truncate -s $((snapshots_mib * 4 + 2048))M "$work/deep.img"
    "$BENCH_BUILD/mkfs.botella" -q -L deep --slots 4 "${@:2}" "$work/deep.img"
    volume_up deep "$work/deep.img"
    snapshots_connect deep
    for ((round = 1; round <= rounds; round++)); do
        for depth in "${snapshots_depths[@]}"; do
            say "snapshots: $1, round $round of $rounds, depth $depth"
            snapshots_botella "$depth" "$round" "$1"
            [[ $1 != botella ]] || snapshots_qcow2 "$depth" "$round"
        done
    done
    reap "$snapshots_ctl_PID"
    volume_down deep "$volume_pid"
    "$BENCH_BUILD/fsck.botella" "$work/deep.img" >"$work/fsck.log" || die "fsck found damage: $(cat "$work/fsck.log")"
}

bench_snapshots() {
    local round
    snapshots_mib=$((quick ? 64 : 512))
    for ((round = 1; round <= rounds; round++)); do
        say "snapshots: round $round of $rounds, 1 TiB"
        snapshots_huge "$round"
    done
    snapshots_deep botella
    jq -s add <(summary huge - us) <(summary snapshots =0 iops) >"$work/snapshots.json"
}

show_snapshots() {
    local what
    echo "A disk of 1 TiB, all of it allocated"
    jq -r '.[] | select(.target == "volume") | [({allocate: "allocating it", snapshot: "taking a snapshot", clone: "making a clone",
            unclone: "deleting the clone", delete: "deleting the snapshot", remove: "deleting the disk"}[.what]),
            (.us / 100 | round / 10), (.blocks | round)] | @tsv' "$work/snapshots.json" |
        awk -F'\t' '{ printf "  %-26s %9.1f ms %9s blocks written\n", $1, $2, $3 }'
    for what in "${snapshots_whats[@]}"; do
        echo "${snapshots_title[$what]}"
        jq -r --arg what "$what" '.[] | select(.what == $what) | [.target, (.iops | round), (.ratio * 100 | round / 100),
               (.ratio_min * 100 | round / 100), (.ratio_max * 100 | round / 100), (.mean_us | round), (.p99_us | round)] | @tsv' \
            "$work/snapshots.json" |
            awk -F'\t' 'BEGIN { printf "  %-16s %9s  %-22s %8s %8s\n", "snapshots", "IOPS", "ratio to none", "mean us", "p99 us" }
                { printf "  %-16s %9s  %.2f (%.2f - %.2f)     %8s %8s\n", $1, $2, $3, $4, $5, $6, $7 }'
    done
}
