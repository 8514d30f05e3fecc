# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh and the lab set the variables
# Failover at scale, in one lab with one volume; the last host is the standby.  Hosts are cut off
# and killed, and the time runs until the CPUs of their first and of their last guest run again:
#
#   one       the cluster has a single guest
#   running   64 guests run on 8 hosts and write records
#   cold      the same once without prestarted QEMUs, if a host with guests is left for it
#   defined   the same, and 640 guests are defined
#   bare      as many QEMUs as a host has guests are started at once by a shell, under that load
#
# FAILOVER_HOSTS (9), FAILOVER_GUESTS (64), FAILOVER_DEFINED (640) and FAILOVER_KILLS (2 for each
# loaded case, one more for "one") change the size.  --quick: 3 hosts, 6 guests, 20 defined, 1 kill.

# shellcheck source=/dev/null
. "$top/bench/failover.sh"
many_hosts=${FAILOVER_HOSTS:-$((quick ? 3 : 9))}
many_guests=${FAILOVER_GUESTS:-$((quick ? 6 : 64))}
many_defined=${FAILOVER_DEFINED:-$((quick ? 20 : 640))}
many_kills=${FAILOVER_KILLS:-$((quick ? 1 : 2))}
many_standby=h$many_hosts many_turn=0

many_botella() { lab_on "$many_standby" botella "$@"; }

many_end_bare() {
    local file
    for file in "$work"/bare*.pid; do
        [[ ! -s $file ]] || kill -9 "$(<"$file")" 2>/dev/null || true
        rm -f "$file"
    done
}
many_down() {
    many_end_bare
    lab_down
}

many_setup() {
    local host
    # shellcheck source=/dev/null
    . "$top/lab/lab.sh"
    many_append="console=ttyS0 quiet no_timer_check panic=-1 $GUEST_FRUGAL guest.pause_ms=3000"
    mapfile -t failover_hosts < <(seq -f 'h%.0f' "$many_hosts")
    say "failover: bringing up $many_hosts hosts (profile $profile)"
    # shellcheck disable=SC2034 # for bench/lib.sh
    bench_at_end=many_down
    lab_up --array "${BENCH_ARRAY:-uml}" --hosts "$many_hosts" --size 16G --profile "$profile"
    array_favor
    lab_on h1 mkfs.botella -q --label fast --zone intranet --profile "$profile" "$(array_source)"
    for host in "${failover_hosts[@]}"; do failover_mount "$host"; done
    mkdir -p "$LAB_DIR/guest"
    guest_image_make "$LAB_DIR/guest"
    many_botella create gold memory=128M "boot.kernel=$LAB_DIR/guest/vmlinuz" \
        "boot.initrd=$LAB_DIR/guest/initrd.gz" "boot.append=$many_append" failover.limit=0 \
        --disk 256M >"$work/create.log"
    many_botella template gold >>"$work/create.log"
}

# many_deploy NAME COUNT
many_deploy() {
    many_botella create "$1" --from gold --count "$2" &>>"$work/create.log" ||
        failover_failed "the guests cannot be deployed"
}

# many_running [HOST]: lines of "GUEST HOST".
many_running() {
    many_botella list --json | jq -r --arg host "${1:-}" '.[] |
        select(.state == "running" and ($host == "" or .host == $host)) | "\(.name) \(.host)"'
}

many_console() { echo "$LAB_DIR/$2/var-lib-botella/log/$1.console.log"; }

# Until every running guest has booted: it has written a record on its present host.
many_settle() {
    local guest host
    while read -r guest host; do
        lab_wait 600 "$guest to write on $host" grep -qs '^record ' \
            "$(many_console "$guest" "$host")" || failover_failed "$guest does not write"
    done < <(many_running)
}

# many_times COUNT: when the guests of $victim ran again, in ms after the cut; fails until all do.
many_times() {
    cat "$LAB_DIR"/h*/var-lib-botella/events.jsonl | grep -F '"running"' |
        jq -ces --argjson cut "$cut_ns" --argjson count "$1" '
            map(select(.event == "guest.state" and .state == "running" and .now_ns > $cut))
            | group_by(.guest) | map((map(.now_ns) | min) - $cut | . / 1e6)
            | select(length >= $count) | {guests: length, first_ms: min, last_ms: max}' \
            >"$work/times.json" 2>/dev/null
}

many_is_ready() { many_botella failover plan "$victim" >"$work/plan.log"; }
many_next_victim() { victim=h$((many_turn++ % (many_hosts - 1) + 1)); }

# many_kill CASE ROUND: kills $victim, and switches it on again once its guests run.
many_kill() {
    local guests guest
    lab_wait 60 "a complete failover plan" many_is_ready || failover_failed "no failover plan"
    mapfile -t guests < <(many_running "$victim" | cut -d ' ' -f 1)
    ((${#guests[@]})) || failover_failed "$victim has no guests: use more hosts or fewer kills"
    for guest in "${guests[@]}"; do : >"$(many_console "$guest" "$many_standby")"; done
    [[ $1 == cold ]] || lab_wait 120 "prestarted QEMUs" failover_is_prestarted "$victim" ||
        failover_failed "not all guests of $victim have a prestarted QEMU"
    say "failover: $1, kill $2: $victim with ${#guests[@]} guests"
    cut_ns=$(failover_now)
    node_cut "$victim" all down
    node_kill "$victim"
    sleep 6 # polling would take the CPU from what is measured
    lab_wait 120 "the guests of $victim to run again" many_times "${#guests[@]}" ||
        failover_failed "the guests of $victim do not run again"
    many_botella failover history --json |
        jq -c --arg victim "$victim" --argjson cut "$cut_ns" '
            map(select(.host == $victim and (.times.recovered // 0) > $cut)) | last // {}
            | {recovered_ms: (((.times.recovered // $cut) - $cut) / 1e6),
               ordered_ms: ((([.guests[]?.start // empty] | min // $cut) - $cut) / 1e6)}' |
        jq -cs 'add | .restart_ms = .last_ms - .recovered_ms' - "$work/times.json" \
            >"$work/figures.json"
    say "failover: $(<"$work/figures.json")"
    result failover_many "$1" botella "$2" "$(<"$work/figures.json")"
    node_cut "$victim" all up
    lab_host_start "$victim"
    failover_mount "$victim"
    lab_wait 60 "the hosts to see each other" cluster_is_whole "${failover_hosts[@]}"
    many_botella host release "$victim" >"$work/release.log"
}

many_one() {
    local round
    many_botella create single --from gold >>"$work/create.log"
    for ((round = 1; round <= many_kills + !quick; round++)); do
        many_next_victim
        many_botella start single --on "$victim" >>"$work/start.log"
        many_settle
        many_kill one "$round"
        many_botella stop single >>"$work/start.log"
    done
}

many_boot() {
    local guest n=0
    say "failover: booting $many_guests guests"
    many_deploy g "$many_guests"
    for guest in $(many_botella list --json | jq -r '.[].name | select(startswith("g-"))'); do
        many_botella start "$guest" --on "h$((n++ % (many_hosts - 1) + 1))" >>"$work/start.log"
        ((n % 4)) || many_settle
    done
}

# QEMU's -daemonize returns when its CPUs are about to run.
many_bare() {
    local count=$((many_guests / (many_hosts - 1))) began n starters=()
    for ((n = 0; n < count; n++)); do truncate -s 256M "$work/bare$n.img"; done
    began=$(failover_now)
    for ((n = 0; n < count; n++)); do
        timeout 60 qemu-system-x86_64 -nodefaults -machine q35 -accel tcg -m 128M -display none \
            -vga std -serial null -kernel "$LAB_DIR/guest/vmlinuz" \
            -initrd "$LAB_DIR/guest/initrd.gz" -append "$many_append" \
            -drive "file=$work/bare$n.img,format=raw,if=virtio" \
            -daemonize -pidfile "$work/bare$n.pid" &
        starters+=($!)
    done
    for n in "${starters[@]}"; do wait "$n" || count=0; done
    result failover_many bare qemu "$1" \
        "{\"guests\": $count, \"last_ms\": $((($(failover_now) - began) / 1000000))}"
    many_end_bare
    ((count)) || die "a bare QEMU did not start"
}

many_loaded() {
    local round
    for ((round = 1; round <= many_kills; round++)); do
        many_settle
        many_bare "$round"
        many_next_victim
        many_kill "$1" "$round"
    done
}

many_cold() {
    ((many_hosts - 1 > 2 * many_kills)) || return 0
    many_botella host capacity "$many_standby" --prestart off >>"$work/start.log"
    many_settle
    sleep 15 # the standby ends its QEMUs only when the last failover is over
    many_next_victim
    many_kill cold 1
    many_botella host capacity "$many_standby" --prestart auto >>"$work/start.log"
}

bench_failover_many() {
    many_setup
    many_one
    many_boot
    many_loaded running
    many_cold
    say "failover: defining $many_defined guests"
    many_deploy idle $((many_defined - many_guests - 1))
    many_loaded defined
    jq -s --arg profile "$profile" --argjson hosts "$many_hosts" --argjson guests "$many_guests" \
        --argjson defined "$many_defined" '
        def median: sort | (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
        map(select(.bench == "failover_many")) as $all
        | def figure($case; $key): [$all[] | select(.what == $case)[$key]] | median;
          figure("one"; "first_ms") as $one | figure("bare"; "last_ms") as $bare
        | {profile: $profile, hosts: $hosts, guests: $guests, defined: $defined, one_ms: $one,
           bare_ms: $bare, first_limit_ms: ($one * 1.15), last_limit_ms: ($one * 1.15),
           cases: (["running", "defined", "cold"] | map(select(IN($all[].what)) | {case: .,
               first_ms: figure(.; "first_ms"), restart_ms: figure(.; "restart_ms"),
               guests: figure(.; "guests"), last_ratio: (figure(.; "last_ms") / $one),
               last_ms: figure(.; "last_ms"), ratio: (figure(.; "first_ms") / $one)})),
           all: $all}' "$work/results" >"$work/failover_many.json"
    lab_down
    # shellcheck disable=SC2034 # for bench/lib.sh
    bench_at_end=
}

show_failover_many() {
    jq -r '"Profile \(.profile), \(.hosts) hosts, \(.guests) guests running, then \(.defined)" +
            " defined: medians",
        "Kill to running CPUs, one guest: \(.one_ms | round) ms",
        "End of recovery to the CPUs of the last guest (target 500 ms):",
        (.cases[] | "  \(.case): \(.restart_ms | round) ms for \(.guests) guests"),
        "  bare QEMUs: \(.bare_ms | round) ms",
        "Kill to the last guest (target 1.15 times one guest: \(.last_limit_ms | round) ms):",
        (.cases[] | "  \(.case): \(.last_ms | round) ms, \(.last_ratio * 100 | round / 100) times" +
            " one guest; the first after \(.first_ms | round) ms")' \
        "$work/failover_many.json"
}
