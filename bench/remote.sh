# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh, lib.sh and data.sh set the variables
# A snapshot of a running guest's disk is read on its own host and on another one, while the guest
# writes 4 KiB at depth 1.  Both hosts are mounts of one LUN, a file.

# shellcheck source=bench/data.sh
. "$top/bench/data.sh"
read -r -a remote_rows <<<"${REMOTE_ROWS:-rr1 rr32 sr8m}"

# remote_call CALL ARGUMENTS
remote_call() {
    jq -cn --arg call "$1" --argjson args "$2" '{id: 1, $call, $args}' |
        socat -t 20 - "UNIX:$work/run/owner.sock" | jq -e 'has("result")' >/dev/null ||
        die "$1 failed"
}

# remote_row ROW READER ROUND: READER is owner, other or none.
remote_row() {
    local reading
    spawn writer "$BENCH_BUILD/bench/vhost-load" -w -b 4096 -d 1 -t "$seconds.3" "$work/disk.sock"
    if [[ $2 != none ]]; then
        reading=$(load_fio "$work/$2/vms/bench/.snapshots/read/disk" "$1")
        result reader "$1" "$2" "$3" "$(jq -c '{iops}' <<<"$reading")"
    fi
    wait "$spawned" || die "the writer failed"
    forget "$spawned"
    result writer "$1" "$2" "$3" "$(jq -c '{iops}' "$work/writer.log")"
}

bench_remote() {
    # shellcheck disable=SC2034 # for the loads of data.sh
    local round row reader owner_pid seconds=1 size_mib=256
    truncate -s 4G "$work/remote.img"
    "$BENCH_BUILD/mkfs.botella" -q -L remote --slots 4 "$work/remote.img"
    volume_up owner "$work/remote.img"
    owner_pid=$volume_pid
    data_fill "$work/owner/disk"
    vhost_up owner "$work/disk.sock"
    rm "$work/owner/disk"
    remote_call guest.prepare \
        '{"name": "bench", "uuid": "00000000-0000-4000-8000-000000000001", "disks": ["disk"]}'
    remote_call guest.take '{"name": "bench"}'
    remote_call snapshot.create '{"path": "vms/bench/disk", "snapshot": "read"}'
    remote_call guest.checkpoint '{"name": "bench"}'
    volume_up other "$work/remote.img" host=other,hostid=00000000-0000-4000-8000-00000000cccc
    for ((round = 1; round <= rounds; round++)); do
        say "remote: round $round of $rounds"
        for row in "${remote_rows[@]}"; do
            for reader in none owner other; do remote_row "$row" $reader "$round"; done
        done
    done
    volume_down other "$volume_pid"
    remote_call guest.release '{"name": "bench"}'
    volume_down owner "$owner_pid"
    jq -n --argjson reader "$(summary reader owner iops)" \
        --argjson writer "$(summary writer none iops)" '{$reader, $writer}' >"$work/remote.json"
}

show_remote() {
    echo "A busy disk is read on its owner or on the other host; IOPS.  The reader's ratio is to"
    echo "reading on the owner, the writer's to writing with no reader."
    jq -r 'to_entries[] | .key as $who | .value[] |
        [.what, $who, .target, .iops, .ratio, .ratio_min, .ratio_max] | @tsv' "$work/remote.json" |
        sort -s -k 1,1 | awk -F '\t' '{
            printf "  %-5s %-7s %-6s %7d %6.2f (%.2f - %.2f)\n", $1, $2, $3, $4, $5, $6, $7 }'
}
