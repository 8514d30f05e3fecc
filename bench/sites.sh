# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # bench.sh and lib.sh set top, work, quick and rounds
# Replication between the two clusters of lab/sites.sh, over a veth pair without a limit.
# BENCH_SITES_PARTS selects among cycle, memory, objective and failover; BENCH_SITES_SECONDS is the
# duration of "objective".

# shellcheck source=lab/sites.sh
. "$top/lab/sites.sh"

sites_figure() { jq -cn "$1" >>"$work/sites.figures"; }
sites_disk() { echo "$sites_dir/main/volume/vms/$1/disk0.img"; }
sites_sync() { sites_cli main site sync recovery "$1" --json 2>/dev/null; }
sites_drop() {
    sites_cli main delete "$1" --all --purge --yes >/dev/null
    sites_cli recovery site remove main "$1" --yes >/dev/null
}

sites_start_rsync() {
    mkdir "$sites_dir/recovery/volume/rsync"
    printf 'uid = 0\ngid = 0\n[to]\npath = %s\nread only = no\nlog file = /dev/null\n' \
        "$sites_dir/recovery/volume/rsync" >"$work/rsyncd.conf"
    spawn rsyncd nsenter -t "${sites_pid[net-recovery]}" -n rsync --daemon --no-detach \
        --config "$work/rsyncd.conf"
    sites_until rsync sites_in main rsync "rsync://${sites_address[recovery]}/"
}
sites_rsync() {
    sites_in main rsync --inplace --fsync --ignore-times "$(sites_disk image)" \
        "rsync://${sites_address[recovery]}/to/"
}

# A change of 1 % in runs of 64 KiB, all random.
sites_cycle() {
    local round block began middle before sent runs=$(($1 * 16 / 100))
    command -v rsync >/dev/null || die "sites: needs rsync"
    sites_guest image "$1M"
    sites_scribble "$(sites_disk image)" 0 $(($1 << 10))
    sites_sync image >/dev/null
    sites_start_rsync
    sites_rsync
    for ((round = 0; round < rounds; round++)); do
        for block in $(shuf -i 0-$(($1 * 16 - 1)) -n $runs); do
            sites_scribble "$(sites_disk image)" $((block * 64)) 64
        done
        before=$(sites_sent main) began=$EPOCHREALTIME
        sites_sync image >/dev/null
        middle=$EPOCHREALTIME sent=$(($(sites_sent main) - before))
        sites_rsync
        sites_figure "{what: \"cycle\", disk_mib: $1, seconds: ($middle - $began),
            rsync_seconds: ($EPOCHREALTIME - $middle), sent_to_changed: ($sent / $runs / 65536)}"
    done
    rm -r "$sites_dir/recovery/volume/rsync"
    sites_drop image
}

# Prints the highest peak memory, in KiB, of the workers below a process.
sites_peak() {
    local pid
    for pid in $(pgrep -P "$1" botella-backup || true); do
        awk '$1 == "VmHWM:" { print $2 }' "/proc/$pid/status" 2>/dev/null || true
        sites_peak "$pid"
    done
}

# sites_memory DISK DATA_MIB: of a first copy.
sites_memory() {
    local cycle site
    sites_guest image "$1"
    sites_scribble "$(sites_disk image)" 1024 $(($2 << 10))
    sites_sync image >/dev/null &
    cycle=$!
    while kill -0 $cycle 2>/dev/null; do
        for site in main recovery; do sites_peak "${sites_pid[$site]}"; done
        sleep 0.2
    done >"$work/peaks"
    wait $cycle
    sites_figure "{what: \"memory\", disk: \"$1\", data_mib: $2,
        peak_mib: ($(sort -n "$work/peaks" | tail -n 1) / 1024)}"
    sites_drop image
}

sites_all_ok() {
    sites_cli main site status --json |
        jq -e --argjson count "$1" '.guests | length == $count and all(.state == "ok")'
}
sites_start_busy() {
    local n pids=()
    for n in {1..8}; do
        sites_cli "$1" start "busy$n" >/dev/null &
        pids+=($!)
    done
    for n in "${pids[@]}"; do wait "$n"; done
}

# Eight guests run and write.  Of the others, which are stopped, half are written to from outside.
sites_objective() {
    local n until
    for ((n = 1; n <= $1; n++)); do sites_guest "slow$n" 8M tags=slow; done
    sites_cli main site protect recovery --tag slow --rpo 60s >/dev/null
    sites_until "the first points" sites_all_ok "$1"
    sites_cli main site protect recovery --tag busy --rpo 5s >/dev/null
    sites_until "the first points" sites_all_ok $(($1 + 8))
    sites_cli main snapshot ls "slow$1" --json >"$work/idle"
    for ((n = 0, until = SECONDS + $2; SECONDS < until; n++)); do
        sites_scribble "$(sites_disk "slow$((n % ($1 / 2) + 1))")" 1024 64
        sleep 1
    done
    sites_figure "$(sites_cli main site status --json | jq -c --argjson seconds "$2" \
        --argjson before "$(<"$work/idle")" \
        --argjson after "$(sites_cli main snapshot ls "slow$1" --json)" \
        '{what: "objective", $seconds, idle_guest_unchanged: ($before == $after),
          groups: (.guests | group_by(.rpo_ms) | map({guests: length, rpo_ms: .[0].rpo_ms,
              age_max_ms: (map(.age_max_ms) | max),
              missed: map(select(.age_max_ms > .rpo_ms)) | length}))}')"
}

sites_stop_busy() { for n in {1..8}; do sites_cli recovery stop "busy$n" >/dev/null; done; }

# sites_fail_over WHEN [OPTION]: beside a start of the same guests at the same site.
sites_fail_over() {
    local n began seconds
    began=$EPOCHREALTIME
    sites_cli recovery site failover main --tag busy --yes --start-all "${@:2}" >/dev/null 2>&1
    seconds=$(jq -n "$EPOCHREALTIME - $began")
    sites_stop_busy
    began=$EPOCHREALTIME
    sites_start_busy recovery
    sites_figure "{what: \"failover\", when: \"$1\", seconds: $seconds,
        start_seconds: ($EPOCHREALTIME - $began)}"
    sites_stop_busy
    sites_cli recovery site demote main --tag busy --yes >/dev/null 2>&1
}

# The dead site refuses no connection, so the failover waits for it unless it is forced.
sites_failover() {
    local n
    sites_cli main site protect recovery --tag busy --rpo 5s >/dev/null
    for n in {1..8}; do sites_sync "busy$n" >/dev/null; done
    sites_lose 100
    sites_power_off main
    sites_fail_over "at once"
    sites_until "the site's silence" sites_is recovery unreachable
    for ((n = 0; n < rounds; n++)); do
        sites_fail_over "once it is unreachable"
        sites_fail_over "with --force" --force
    done
}

bench_sites() {
    local parts=${BENCH_SITES_PARTS:-cycle memory objective failover} n
    # shellcheck disable=SC2034 # lib.sh runs it
    sites_dir=$work/sites sites_build=$BENCH_BUILD bench_at_end=sites_down
    chmod 755 "$work"
    mkdir "$sites_dir"
    sites_up 16G
    sites_cli recovery site invite main --volume recovery-array 2>/dev/null |
        sites_cli main site pair recovery >/dev/null
    sites_until "the pairing" sites_is main connected
    sites_until "the pairing" sites_is recovery connected
    [[ $parts != *cycle* ]] || sites_cycle $((quick ? 64 : 1024))
    if [[ $parts == *memory* ]]; then
        sites_memory 1G $((quick ? 64 : 256))
        sites_memory 1T $((quick ? 128 : 2048))
    fi
    if [[ $parts == *objective* || $parts == *failover* ]]; then
        for n in {1..8}; do sites_guest "busy$n" 64M tags=busy; done
        sites_start_busy main
    fi
    [[ $parts != *objective* ]] ||
        sites_objective $((quick ? 4 : 56)) "${BENCH_SITES_SECONDS:-$((quick ? 10 : 1200))}"
    [[ $parts != *failover* ]] || sites_failover
    jq -s . "$work/sites.figures" >"$work/sites.json"
}
sites_is() { sites_cli "$1" site ls --json | jq -e --arg state "$2" '.sites[0].state == $state'; }

show_sites() {
    jq -r 'def fixed: . * 100 | round / 100;
        .[] | if .what == "cycle" then
            "1 % of \(.disk_mib) MiB: \(.seconds | fixed) s, rsync \(.rsync_seconds | fixed) s; "
            + "\(.sent_to_changed * 1000 | round / 1000) bytes on the link per changed byte"
        elif .what == "memory" then
            "first copy of \(.data_mib) MiB on a disk of \(.disk): \(.peak_mib | round) MiB"
        elif .what == "objective" then
            (.seconds as $seconds | .groups[] | "\(.guests) guests at \(.rpo_ms) ms for "
                + "\($seconds) s: highest age \(.age_max_ms) ms, missed by \(.missed)"),
            "an idle guest got \(if .idle_guest_unchanged then "no" else "a" end) new snapshot"
        else
            "site failover of 8 guests, \(.when): \(.seconds | fixed) s, "
            + "starting them: \(.start_seconds | fixed) s"
        end' "$work/sites.json"
}
