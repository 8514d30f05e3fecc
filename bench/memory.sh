# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh and lib.sh set the variables
# Memory of mount.botella while 64 disks are busy over vhost-user, the default for guests.  Each has
# 8 requests of 4 KiB in flight, 70 % reads, and starts empty.  "Own" leaves out the guests' memory,
# which the daemon maps.

memory_disks=64

memory_serve() {
    mkdir "$work/memory/vms/g$1"
    truncate -s 64M "$work/memory/vms/g$1/disk"
    jq -cn --arg guest "g$1" --arg socket "$work/g$1.sock" \
        '{id: 1, call: "disk.serve", args: {$guest, file: "disk", $socket, user: 0}}' |
        socat -t 20 - "UNIX:$work/run/memory.sock" | jq -e 'has("result")' >/dev/null ||
        die "disk $1 is not served"
}

memory_now() {
    awk '{ kib[$1] = $2 } END {
        printf "{\"own_kib\": %d, \"peak_kib\": %d}", kib["VmRSS:"] - kib["RssShmem:"],
            kib["VmHWM:"] }' "/proc/$volume_pid/status"
}

bench_memory() {
    local n loads=() run=$((quick ? 2 : 10))
    truncate -s 16G "$work/memory.img"
    "$BENCH_BUILD/mkfs.botella" -q -L memory --slots 4 "$work/memory.img"
    volume_up memory "$work/memory.img"
    for ((n = 0; n < memory_disks; n++)); do memory_serve $n; done
    for ((n = 0; n < memory_disks; n++)); do
        spawn "load$n" "$BENCH_BUILD/bench/vhost-load" -m 70 -b 4096 -d 8 -t $run "$work/g$n.sock"
        loads+=("$spawned")
    done
    sleep $((run - 1))
    memory_now >"$work/memory.json"
    for n in "${loads[@]}"; do
        wait "$n" || die "a load failed"
        forget "$n"
    done
    volume_down memory "$volume_pid"
}

show_memory() {
    jq -r --arg disks "$memory_disks" '"mount.botella with \($disks) busy disks: own memory " +
        "\(.own_kib / 1024 | round) MiB; peak resident size \(.peak_kib / 1024 | round) MiB"' \
        "$work/memory.json"
}
