# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh and lib.sh set the variables
# First writes beside rewrites of the same blocks, through the mount.  The part of the LUN that is
# used has been written before, so the filesystem below allocates nothing.  The LUN "delay" adds
# 0.5 ms to each command, and counts the commands until the file is synced.

# shellcheck source=/dev/null
. "$top/bench/snapshots.sh"

read -r -a first_luns <<<"${FIRST_LUNS:-file iscsi delay qcow2}"
read -r -a first_formats <<<"${FIRST_FORMATS:-copy partial-cow}"
first_mib=${FIRST_MIB:-$((quick ? 64 : 512))}
# The journal is a 512th of the volume, up to 64 MiB.  An array's LUN has that much.
first_lun_gib=${FIRST_LUN_GIB:-32}
first_used_mib=$((first_mib * 7 / 2 + 192))

first_setup() {
    dd if=/dev/zero of="$work/first.img" bs=1M count=$first_used_mib oflag=direct status=none
    truncate -s ">${first_lun_gib}G" "$work/first.img"
    [[ " ${first_luns[*]} " != *" iscsi "* ]] || istgt_up "$work/first.img"
    # One write of 4 KiB into each 64 KiB, in random order.
    awk -v n=$((first_mib * 16)) 'BEGIN {
        srand(7)
        for (i = 0; i < n; i++) { j = int(rand() * (i + 1)); at[i] = at[j]; at[j] = i }
        print "fio version 2 iolog\ndisk add\ndisk open"
        for (i = 0; i < n; i++)
            printf "disk write %.0f 4096\n", (at[i] * 16 + int(rand() * 16)) * 4096
        print "disk close" }' >"$work/spread.log"
}

# Of the commands in the trace.  Heartbeats and the superblock lie below 8 MiB.
first_counts() {
    awk '$4 == "flush" { flushes++ }
        $5 >= 8388608 { commands[$4]++; bytes[$4] += $6 }
        END { printf "{\"reads\": %d, \"writes\": %d, \"read_bytes\": %.0f, ", commands["read"],
                  commands["write"], bytes["read"]
              printf "\"written_bytes\": %.0f, \"flushes\": %d}", bytes["write"], flushes }' \
        "$work/trace"
}

# first_load FILE SHAPE: prints the figures.
first_load() {
    local shape before ended
    case $2 in
    sequential) shape=(--rw=write --bs=1M --iodepth=8 --size="${first_mib}M") ;;
    dense) shape=(--rw=randwrite --bs=4k --iodepth=32 --size="$((first_mib / 8))M") ;;
    spread) shape=(--read_iolog="$work/spread.log" --replay_redirect="$1" --iodepth=32) ;;
    esac
    sync "$1"
    : >"$work/trace"
    before=$(cpu_of "$first_pid")
    fio --name=load --filename="$1" "${shape[@]}" --ioengine=io_uring --direct=1 --overwrite=0 \
        --fallocate=none --randseed=7 --output-format=json --output="$work/fio.json" ||
        die "fio failed on $1"
    ended=$EPOCHREALTIME
    sync "$1"
    jq -c --argjson before "$before" --argjson after "$(cpu_of "$first_pid")" \
        --argjson sync "[$ended, $EPOCHREALTIME]" \
        --argjson counts "$(first_counts)" '.jobs[0].write | $counts
        + {synced_iops: (.total_ios / (.runtime / 1e3 + $sync[1] - $sync[0]))}
        + {iops, ios: .total_ios, cpu_us: (($after - $before) * 1e6 / .total_ios)}' "$work/fio.json"
}

# first_pair WHAT TARGET ROUND FILE SHAPE
first_pair() {
    result first "$1" "$2 first" "$3" "$(first_load "$4" "$5")"
    result first "$1" "$2 again" "$3" "$(first_load "$4" "$5")"
}

# first_botella LUN FORMAT ROUND.  Nothing is deleted, as that would unmap parts of the LUN.
first_botella() {
    local source=$work/first.img options=nosuid features=() shape
    [[ $1 != iscsi ]] || source=$target/0
    [[ $1 != delay ]] || options="debug-filter=delay-us:500;trace:$work/trace"
    [[ $2 != copy ]] || features=(--disable partial-cow)
    [[ $2 != intent ]] || features=(--lockop intent)
    "$BENCH_BUILD/mkfs.botella" -q -f -L first --slots 4 "${features[@]}" "$source"
    # istgt writes into the page cache, whose pages must not be new either.
    [[ $1 != iscsi ]] ||
        dd if="$work/first.img" of=/dev/null bs=1M count=$first_used_mib status=none
    volume_up first "$source" "$options"
    first_pid=$volume_pid
    for shape in spread dense sequential; do
        truncate -s "${first_mib}M" "$work/first/$shape"
        first_pair "thin, $shape" "$1/$2" "$3" "$work/first/$shape" "$shape"
    done
    snapshots_connect first
    snapshots_call snapshot.create '{"path":"sequential","snapshot":"one"}'
    reap "$snapshots_ctl_PID"
    first_pair "snapshot, spread" "$1/$2" "$3" "$work/first/sequential" spread
    volume_down first "$first_pid"
    "$BENCH_BUILD/fsck.botella" "$source" >"$work/fsck.log" ||
        die "fsck found damage: $(<"$work/fsck.log")"
}

# first_image WHAT ROUND SHAPE NAME [QEMU-IMG-OPTION...]
first_image() {
    qemu-img create -q -f qcow2 "${@:5}" "$work/$4.qcow2" "${first_mib}M"
    snapshots_export "$work/$4.qcow2"
    first_pid=$snapshots_chain_pid
    first_pair "$1, $3" qcow2 "$2" "$work/chain" "$3"
    snapshots_unexport
}

# These files grow, so their figures do include the allocation by the filesystem below.
first_qcow2() {
    local shape
    for shape in spread dense sequential; do first_image thin "$1" "$shape" base; done
    first_image snapshot "$1" spread overlay -b "$work/base.qcow2" -F qcow2
    rm "$work"/{base,overlay}.qcow2
}

bench_first() {
    local round lun format
    first_setup
    for ((round = 1; round <= rounds; round++)); do
        for lun in "${first_luns[@]}"; do
            say "first: round $round of $rounds, $lun"
            if [[ $lun == qcow2 ]]; then
                first_qcow2 "$round"
                continue
            fi
            for format in "${first_formats[@]}"; do first_botella "$lun" "$format" "$round"; done
        done
    done
    summary first =again iops >"$work/first.json"
}

show_first() {
    echo "sequential: 1 MiB at depth 8; dense: 4 KiB random at depth 32, each block once;"
    echo "spread: the same, one block in each 64 KiB.  CPU time and counts are per write."
    jq -r 'sort_by(.what) | .[] | [.what, .target, .iops, .ratio, .ratio_min, .ratio_max, .cpu_us,
        .reads / .ios, .writes / .ios, .read_bytes / .ios / 1024, .written_bytes / .ios / 1024,
        .flushes] | @tsv' "$work/first.json" | awk -F '\t' '
        $1 != what {
            what = $1
            printf "%-26s %7s  %-16s %7s %6s %6s %8s %8s %s\n", what, "IOPS", "to a rewrite",
                "CPU us", "reads", "writes", "KiB read", "written", "flushes in all"
        }
        { printf "  %-24s %7d  %.2f (%.2f-%.2f) %7.1f", $2, $3, $4, $5, $6, $7 }
        $9 > 0 { printf " %6.3f %6.3f %8.2f %8.2f %7d", $8, $9, $10, $11, $12 }
        { print "" }'
}
