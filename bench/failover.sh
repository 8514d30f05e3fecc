# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Failover in a lab of its own (three hosts in namespaces, the Linux target, a guest): the host that runs the guest is cut off and
# killed, again and again, and the phases are taken from the timelines of whoever fenced it and whoever started the guest:
#
#   detect   from the cut to the beginning of the fence        replay   from there to its journal being replayed
#   fence    from there until nothing of it lands any more     run      from there to the new QEMU's CPUs running
#
# QEMU finds the guest's kernel on its own host: a guest that boots from its disk reads nothing of the LUN before its CPUs run either.
# After each kill the dead host is switched on again, mounts, and is released from quarantine.  The guest is started there again,
# so that each failover goes to the standby's prestarted QEMU.

export LAB_DIR=/run/botella-bench LAB_DATA=$BENCH_DATA/botella-bench-lab LAB_BUILD=$BENCH_BUILD LAB_QUIET=yes
failover_guest=web failover_volume=/vmfs/fast

failover_setup() {
    local host
    # shellcheck source=lab/lab.sh
    . "$top/lab/lab.sh"
    failover_hosts=(h1 h2 h3)
    say "failover: bringing up a lab (profile $profile)"
    bench_at_end=lab_down
    lab_up --array "${BENCH_ARRAY:-uml}" --profile "$profile"
    lab_on h1 mkfs.botella -q --label fast --zone intranet --profile "$profile" "$(array_source)"
    for host in "${failover_hosts[@]}"; do failover_mount "$host"; done
    mkdir -p "$LAB_DIR/guest"
    guest_image_make "$LAB_DIR/guest"
    lab_on h1 botella create $failover_guest memory=128M "boot.kernel=$LAB_DIR/guest/vmlinuz" "boot.initrd=$LAB_DIR/guest/initrd.gz" \
        "boot.append=console=ttyS0 quiet no_timer_check panic=-1 mitigations=off" failover.limit=0 --disk 256M >"$work/create.log"
    lab_on h1 botella start $failover_guest >"$work/start.log"
    failover_on=h1
    failover_records 60
}

failover_mount() {
    lab_on "$1" mkdir -p "$failover_volume"
    lab_on "$1" mount -t botella "$(array_source)" "$failover_volume"
    lab_wait 30 "botellad on $1 to see the volume" failover_sees "$1"
}
failover_sees() { [[ $(lab_on "$1" botella volume ls --json 2>/dev/null | jq length) == 1 ]]; }

# Until the guest on $failover_on has written 20 records since it came there.
failover_records() {
    failover_console=$LAB_DIR/$failover_on/var-lib-botella/log/$failover_guest.console.log
    failover_from=$(failover_printed)
    lab_wait "$1" "the guest to write on $failover_on" failover_writes || failover_failed "the guest does not write"
}
failover_printed() { grep -c '^record ' "$failover_console" 2>/dev/null || true; }
failover_writes() { (($(failover_printed) >= failover_from + 20)); }

# failover_failed REASON: keeps what may tell why.
failover_failed() {
    local logs host
    logs=$(mktemp -d "$BENCH_DATA/botella-bench-failed.XXXXXX")
    for host in "${failover_hosts[@]}"; do
        mkdir -p "$logs/$host"
        cp "$LAB_DIR/$host"/log/*.log "$LAB_DIR/$host"/var-lib-botella/*.json* "$LAB_DIR/$host"/var-lib-botella/log/*.log "$logs/$host/" \
            2>/dev/null || true
    done
    cp "$work"/*.json "$work"/*.log "$logs/" 2>/dev/null || true
    die "$1 (logs in $logs)"
}

failover_now() { "$BENCH_BUILD/lab/demo-check" --now; }

# The timeline of the death of $victim since $cut_ns, of a guest that runs again; fails if there is none yet.  One host fences, and
# another one may start the guest, so the histories of all are put together: they count from the start of the same machine.
failover_timeline() {
    local host
    for host in "${failover_hosts[@]}"; do
        [[ $host == "$victim" ]] || lab_on "$host" botella failover history --json 2>/dev/null || true
    done >"$work/histories.json"
    jq -ces --arg victim "$victim" --argjson cut "$cut_ns" --arg guest $failover_guest '
        [.[][] | select(.host == $victim)
            | select((.times.fenced // .times.recovered // .times.recovered_elsewhere // 0) > $cut)] as $entries
        | ([$entries[] | select(.times.fenced and (.times.replayed // .times.recovered))] | min_by(.times.fenced)) as $fence
        | ([$entries[].guests[$guest] | select(.to != null and .start > $cut)] | max_by(.start)) as $start
        | select($fence != null and $start != null)
        | {to: $start.to, begin: ($fence.times.fence_begin // $fence.times.fenced), fenced: $fence.times.fenced,
           replayed: ($fence.times.replayed // $fence.times.recovered)}' \
        "$work/histories.json" >"$work/timeline.json" 2>/dev/null
}

# When the guest's CPUs began to run on the host that has it now.
failover_running() {
    local to
    to=$(jq -r .to "$work/timeline.json")
    running_ns=$(jq --argjson cut "$cut_ns" 'select(.event == "guest.state" and .state == "running" and .now_ns > $cut) | .now_ns' \
        "$LAB_DIR/$to/var-lib-botella/events.jsonl" 2>/dev/null | head -n 1)
    [[ -n $running_ns ]]
}

# failover_is_prestarted HOST: whether the standby has a QEMU for each of its guests.
failover_is_prestarted() {
    [[ $(lab_on "$1" botella failover plan "$1" --json | jq -c '[.hosts[].guests[].prestarted] | unique') == '[true]' ]]
}

failover_kill() {
    local round=$1 host
    victim=$failover_on
    lab_wait 60 "a prestarted QEMU" failover_is_prestarted "$victim" || failover_failed "no QEMU is prestarted"
    cut_ns=$(failover_now)
    node_cut "$victim" all down
    node_kill "$victim"
    sleep 2.5 # polling would take the CPU from what is measured
    [[ $profile == fast ]] || sleep 2
    lab_wait 120 "a timeline of the death of $victim" failover_timeline || failover_failed "nobody took over from $victim"
    lab_wait 60 "the guest to run again" failover_running || failover_failed "the guest does not run again"
    result failover "$profile" botella "$round" "$(jq -c --argjson cut "$cut_ns" --argjson running "$running_ns" \
        '{detect_ms: ((.begin - $cut) / 1e6), fence_ms: ((.fenced - .begin) / 1e6), replay_ms: ((.replayed - .fenced) / 1e6),
          run_ms: (($running - .replayed) / 1e6), total_ms: (($running - $cut) / 1e6)}' "$work/timeline.json")"
    failover_on=$(jq -r .to "$work/timeline.json")
    ((round < kills)) || return 0
    failover_records 60
    node_cut "$victim" all up
    lab_host_start "$victim"
    failover_mount "$victim"
    lab_wait 30 "the hosts to see each other" cluster_is_whole "${failover_hosts[@]}"
    lab_on "$failover_on" botella host release "$victim" >"$work/release.log"
    lab_on "$failover_on" botella stop $failover_guest >>"$work/start.log"
    lab_on "$victim" botella start $failover_guest --on "$victim" >>"$work/start.log"
    failover_on=$victim
    failover_records 60
}

bench_failover() {
    local round
    failover_setup
    for ((round = 1; round <= kills; round++)); do
        say "failover: kill $round of $kills, of $failover_on"
        failover_kill "$round"
    done
    jq -s 'def median: sort | if length % 2 == 1 then .[(length - 1) / 2] else (.[length / 2 - 1] + .[length / 2]) / 2 end;
        [.[] | select(.bench == "failover")] as $all
        | {profile: $all[0].what, kills: ($all | length), phases: (reduce ("detect_ms", "fence_ms", "replay_ms", "run_ms", "total_ms") as $k
            ({}; .[$k] = {median: ([$all[][$k]] | median), worst: ([$all[][$k]] | max)})), all: $all}' "$work/results" >"$work/failover.json"
    lab_down
    bench_at_end=
}

show_failover() {
    jq -r '"Profile \(.profile), \(.kills) kills: milliseconds, median and worst",
        (.phases | to_entries[] | "  \(.key | sub("_ms"; "") | . + "          " | .[:8]) \(.value.median | round)  \(.value.worst | round)"),
        "Kill to running CPUs, one guest, \(.profile): \(.phases.total_ms.median | round) ms" +
            " (target \({fast: 1500, safe: 3500}[.profile] // "none"))"' \
        "$work/failover.json"
}
