# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh and lib.sh set the variables
# Several iSCSI paths beside one, with vhost-user disks on istgt.  Throughput is that of one disk
# over rate-limited paths.  CPU time is that of mount.botella's busiest thread, with four disks.

# paths_up COUNT [OPTIONS]
paths_up() {
    local n portals=$portal
    for ((n = 2; n <= $1; n++)); do portals+=,127.0.0.$n:${portal#*:}; done
    volume_up paths "iscsi://$portals/$iqn/0" "${2:-}"
    for n in 1 2 3 4; do
        mkdir -p "$work/paths/vms/g$n"
        dd if=/dev/zero of="$work/paths/vms/g$n/disk" bs=1M count=32 conv=notrunc status=none
        jq -cn --arg socket "$work/g$n.sock" --arg guest g$n \
            '{id: 1, call: "disk.serve", args: {$guest, file: "disk", $socket, user: 0}}' |
            socat -t 20 - "UNIX:$work/run/paths.sock" | grep -q '"result"' || die "no disk g$n"
    done
}

# paths_limit MBIT...: for each path, both directions together.
paths_limit() {
    local n end
    tc qdisc add dev lo root handle 1: htb
    for ((n = 1; n <= $#; n++)); do
        tc class add dev lo parent 1: classid 1:$n htb rate "${!n}mbit" burst 128k cburst 128k \
            quantum 65536
        for end in src dst; do # the host's own address is that of path 1, so that rule is the last
            tc filter add dev lo parent 1: prio $((9 - n)) u32 match ip $end 127.0.0.$n flowid 1:$n
        done
    done
}

paths_load() { "$BENCH_BUILD/bench/vhost-load" -t $((2 * seconds)) "${@:2}" "$work/g$1.sock"; }

# paths_rate ROUND TARGET MBIT...  istgt fetches the data of longer writes from one path at a time.
paths_rate() {
    paths_up $(($# - 2))
    paths_limit "${@:3}"
    result rate "128 KiB reads" "$2" "$1" "$(paths_load 1 -q -b 131072 -d 16)"
    result rate "128 KiB writes" "$2" "$1" "$(paths_load 1 -w -q -b 131072 -d 16)"
    result rate "4 KiB writes" "$2" "$1" "$(paths_load 1 -w -d 32)"
    tc qdisc del dev lo root
    volume_down paths "$volume_pid"
}

paths_ticks() { sed 's/ (.*)//' "/proc/$volume_pid"/task/*/stat | awk '{ print $1, $13 + $14 }'; }

# paths_cpu ROUND TARGET PATHS THREADS
paths_cpu() {
    local what n pids
    local -A percent=([reads]=100 [writes]=0)
    paths_up "$3" "data-threads=$4"
    for what in reads writes; do
        pids=()
        paths_ticks >"$work/ticks"
        for n in 1 2 3 4; do
            paths_load $n -m "${percent[$what]}" -d 16 >"$work/load$n.json" &
            pids+=($!)
        done
        for n in "${pids[@]}"; do wait "$n"; done
        n=$(paths_ticks | awk 'NR == FNR { was[$1] = $2; next } { print $2 - was[$1] }' \
            "$work/ticks" - | jq -cs "map(. * 1e6 / $(getconf CLK_TCK))")
        result cpu "4 KiB $what" "$2" "$1" "$(jq -cs --argjson us "$n" '
            (map(.total_ios) | add) as $n
            | {iops: map(.iops) | add, busiest_us: ($us | max / $n), all_us: ($us | add / $n)}' \
            "$work"/load?.json)"
    done
    volume_down paths "$volume_pid"
}

bench_paths() {
    local round
    ip link set lo up
    truncate -s 2G "$work/paths.img"
    ISTGT_PORTALS=4 istgt_up "$work/paths.img"
    "$BENCH_BUILD/mkfs.botella" -q -L paths --slots 4 "$target/0"
    for ((round = 1; round <= rounds; round++)); do
        say "paths: round $round of $rounds"
        paths_rate "$round" "one path" 100
        paths_rate "$round" "two paths" 100 100
        paths_rate "$round" "two, first at 1/5" 20 100
        paths_cpu "$round" "one path" 1 1
        paths_cpu "$round" "four paths" 4 4
    done
    { summary rate "one path" iops && summary cpu "one path" busiest_us; } |
        jq -s add >"$work/paths.json"
}

show_paths() {
    printf '%-13s %-18s %7s %6s %s\n' '' '' IOPS ratio 'CPU us per I/O: busiest thread, all'
    jq -r '.[] | [.what, .target, .iops, .ratio, .busiest_us, .all_us] | @tsv' "$work/paths.json" |
        awk -F '\t' '{ printf "%-13s %-18s %7d %6.2f %.4s %.4s\n", $1, $2, $3, $4, $5, $6 }'
}
