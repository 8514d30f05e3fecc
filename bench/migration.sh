# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh sets top, work, rounds, quick and profile
# Downtime of live migration in a lab of two hosts, beside bare QEMU with the same guest, which
# writes and flushes a block every 10 ms.  They take turns; the guest that is not measured is
# paused.  Downtime runs from STOP on the source to RESUME on the destination.
#
#   botella      disk on a volume of the lab's iSCSI array, memory over TLS
#   qemu         disk in a local file, no TLS, QEMU's default downtime limit of 300 ms
#   qemu-tuned   the same with the limit that Botella starts with
#
# A round has ten migrations of each; the 99th percentile needs --rounds 10.
# BENCH_ARRAY=tgt takes an array that is not emulated, but has no compare-and-write.

export LAB_DIR=/run/botella-bench LAB_DATA=$BENCH_DATA/botella-bench-lab LAB_BUILD=$BENCH_BUILD
export LAB_QUIET=yes
migration_append="console=ttyS0 quiet no_timer_check panic=-1 mitigations=off"

migration_sees() { [[ $(lab_on "$1" botella volume ls --json 2>/dev/null | jq length) == 1 ]]; }
migration_writes() { grep -aq '^record 20 ' "$1" 2>/dev/null; }

migration_setup() {
    local host
    # shellcheck source=lab/lab.sh
    . "$top/lab/lab.sh"
    say "migration: bringing up a lab (profile $profile)"
    # shellcheck disable=SC2034 # for work_end
    bench_at_end=lab_down
    lab_up --hosts 2 --array "${BENCH_ARRAY:-uml}" --profile "$profile"
    lab_on h1 mkfs.botella -q --label fast --zone intranet --profile "$profile" "$(array_source)"
    for host in h1 h2; do
        lab_on $host mkdir -p /vmfs/fast
        lab_on $host mount -t botella -o "debug-filter=trace:$LAB_DIR/trace" "$(array_source)" \
            /vmfs/fast
        lab_wait 30 "botellad on $host to see the volume" migration_sees $host
    done
    mkdir -p "$LAB_DIR/guest"
    guest_image_make "$LAB_DIR/guest"
    lab_on h1 botella create web memory=192M display=none nic.0.network=br0 \
        "boot.kernel=$LAB_DIR/guest/vmlinuz" "boot.initrd=$LAB_DIR/guest/initrd.gz" \
        "boot.append=$migration_append" --disk 256M >"$work/create.log"
    lab_on h1 botella start web >"$work/start.log"
    lab_wait 120 "the guest" migration_writes "$LAB_DIR/h1/var-lib-botella/log/web.console.log"
    lab_on h1 botella pause web >/dev/null
    truncate -s 256M "$work/bare.img"
    migration_bare=0
    migration_bare_start 0
    lab_wait 120 "the bare guest" migration_writes "$work/bare0.console"
    migration_qmp 0 stop
}

# --- bare QEMU: number N runs on h1 if it is even -------------------------------------------------

migration_qmp() { echo "{\"execute\":\"$2\",\"arguments\":{${3:-}}}" >"$work/bare$1.in"; }
migration_said() { grep -qs "$2" "$work/bare$1.out"; }
migration_last_us() {
    jq -s --arg event "$2" \
        'map(select(.event == $event)) | last.timestamp | .seconds * 1000000 + .microseconds' \
        "$work/bare$1.out"
}

# migration_bare_start N [OPTION...]: the size and second CPU slot are botellad's under emulation.
migration_bare_start() {
    local name=$work/bare$1
    mkfifo "$name.in"
    nsenter -t "$(lab_pid "h$(($1 % 2 + 1))")" -n qemu-system-x86_64 -nodefaults -display none \
        -machine q35,usb=off,vmport=off -accel tcg -smp 1,maxcpus=2 -m $((192 * 1024 - 8))K \
        -kernel "$LAB_DIR/guest/vmlinuz" -initrd "$LAB_DIR/guest/initrd.gz" \
        -append "$migration_append" -serial "file:$name.console" -qmp stdio \
        -drive "${migration_drive:-file=$work/bare.img,format=raw},cache=none,if=virtio" \
        -netdev tap,id=n,script=no,downscript=no -device virtio-net-pci,netdev=n,romfile= \
        "${@:2}" <>"$name.in" >"$name.out" 2>"$name.log" &
    migration_bare_pid=$!
    bench_pids+=("$!")
    until_ready 30 "bare QEMU" migration_said "$1" QMP
    migration_qmp "$1" qmp_capabilities
    until_ready 30 "bare QEMU" migration_said "$1" return
}

# migration_bare_move TARGET ROUND LIMIT_MS
migration_bare_move() {
    local from=$migration_bare to=$((migration_bare + 1)) pid=$migration_bare_pid uri
    uri=tcp:$(cluster_address "h$((to % 2 + 1))"):7453
    migration_qmp "$from" cont
    migration_bare_start "$to" -incoming "$uri"
    migration_qmp "$from" migrate-set-parameters \
        "\"downtime-limit\":$3,\"max-bandwidth\":$((16 << 30))"
    migration_qmp "$from" migrate "\"uri\":\"$uri\""
    sleep 0.7 # polling would take CPU time from it
    until_ready 60 "the bare migration" migration_said "$to" RESUME
    result migration downtime "$1" "$2" \
        "{\"downtime_ms\": $(($(migration_last_us "$to" RESUME) -
            $(migration_last_us "$from" STOP)))e-3}"
    reap "$pid"
    migration_qmp "$to" stop
    migration_bare=$to
}

# --- Botella --------------------------------------------------------------------------------------

migration_cpus_ns() {
    grep -F '"guest.cpus"' "$LAB_DIR/$1/var-lib-botella/events.jsonl" | tail -n 1 | jq .now_ns
}

# migration_round_trips FROM STOP_NS RESUME_NS: the LUN commands that began in between.
migration_round_trips() {
    awk -v from="$1" -v stop="$2" -v resume="$3" '
        $1 >= stop && $1 <= resume { n[$3 == from]++; ms += ($2 - $1) / 1e6 }
        END { printf "{\"lun_source\": %d, \"lun_destination\": %d, \"lun_ms\": %f}",
                     n[1], n[0], ms }' "$LAB_DIR/trace"
}

migration_move() {
    local from=h$((($1 - 1) % 2 + 1)) to=h$(($1 % 2 + 1)) stop resume
    lab_on "$from" botella resume web >/dev/null
    lab_on "$from" botella migrate web "$to" --json >"$work/moved.json" 2>"$work/moved.log" ||
        die "migration $1 has failed: $(tail -n 1 "$work/moved.log")"
    stop=$(migration_cpus_ns "$from") resume=$(migration_cpus_ns "$to")
    lab_on "$to" botella pause web >/dev/null
    result migration downtime botella "$1" "$(jq -c --argjson ns $((resume - stop)) \
        --argjson lun "$(migration_round_trips "$from" "$stop" "$resume")" \
        '{downtime_ms: ($ns / 1e6)} + .pause + $lun' "$work/moved.json")"
}

bench_migration() {
    local round count=$((quick ? 3 : 10 * rounds))
    migration_setup
    for ((round = 1; round <= count; round++)); do
        say "migration: $round of $count"
        migration_move "$round"
        migration_bare_move qemu "$round" 300
        migration_bare_move qemu-tuned "$round" 5
    done
    reap "$migration_bare_pid"
    jq -s 'def at(p): sort | .[(length * p | ceil) - 1];
        map(select(.bench == "migration")) | group_by(.target) | map(. as $runs | {
            target: .[0].target, migrations: length,
            downtime_ms: (map(.downtime_ms) |
                {min: min, p50: at(0.5), p90: at(0.9), p99: at(0.99), max: max}),
            medians: (add | del(.bench, .what, .target, .round, .downtime_ms)
                | with_entries(.key as $key | .value = ($runs | map(.[$key] // empty) | at(0.5))))
        })' "$work/results" >"$work/migration.json"
    lab_down
    # shellcheck disable=SC2034 # for work_end
    bench_at_end=
}

show_migration() {
    jq -r 'def tenths: . * 10 | round / 10;
        "Downtime in ms over \(.[0].migrations) migrations",
        (.[] | "  \(.target + "          " | .[:11])" +
            (.downtime_ms | to_entries | map("\(.key) \(.value | tenths)") | join("  "))),
        (map({(.target): .downtime_ms}) | add | .botella as $ours | del(.botella) | to_entries[] |
            "  botella minus \(.key): p50 \($ours.p50 - .value.p50 | tenths)" +
            "  p99 \($ours.p99 - .value.p99 | tenths)"),
        "Medians of the parts of the pause, and of the LUN commands in it",
        (.[].medians | to_entries[] | "  \(.key + "          " | .[:16])\(.value | tenths)")' \
        "$work/migration.json"
}
