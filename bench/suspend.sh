# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh sets top, work, rounds, quick and profile
# Snapshots with memory for two sizes of it, beside bare QEMU's savevm on a local qcow2 file; and
# suspend and resume.  Half of the guest's memory has random data, and it writes and flushes a block
# every 10 ms.  The pause runs from QEMU's STOP to its RESUME.  A round has five snapshots.
# shellcheck source=bench/migration.sh
source "$top/bench/migration.sh"

suspend_sizes_mib=(256 $((quick ? 512 : 2048)))

suspend_setup() {
    local host
    # shellcheck source=lab/lab.sh
    . "$top/lab/lab.sh"
    # shellcheck disable=SC2034 # for work_end
    bench_at_end=lab_down
    lab_up --hosts 2 --array "${BENCH_ARRAY:-tgt}" --size 8G --profile "$profile"
    lab_on h1 mkfs.botella -q --label fast --zone intranet --profile "$profile" "$(array_source)"
    for host in h1 h2; do
        lab_on $host mkdir -p /vmfs/fast
        lab_on $host mount -t botella "$(array_source)" /vmfs/fast
        lab_wait 30 "botellad on $host to see the volume" migration_sees $host
    done
    mkdir -p "$LAB_DIR/guest"
    guest_image_make "$LAB_DIR/guest"
}

# suspend_timed WHAT TARGET ROUND COMMAND...: on h1.
suspend_timed() {
    local began=${EPOCHREALTIME/./}
    lab_on h1 botella "${@:4}" --json >"$work/out.json" 2>"$work/out.log" ||
        die "$4 has failed: $(tail -n 1 "$work/out.log")"
    result suspend "$1" "$2" "$3" "$(jq -c --argjson us $((${EPOCHREALTIME/./} - began)) \
        '{ms: ($us / 1000), pause_ms}' "$work/out.json")"
}

# suspend_botella MIB LOADER
suspend_botella() {
    local round guest=m$1
    lab_on h1 botella create "$guest" "memory=$1M" display=none "qemu.args=-device $2" \
        "boot.kernel=$LAB_DIR/guest/vmlinuz" "boot.initrd=$LAB_DIR/guest/initrd.gz" \
        "boot.append=$migration_append" --disk 256M >"$work/create.log"
    lab_on h1 botella start "$guest" --on h1 >"$work/start.log"
    lab_wait 120 "the guest" migration_writes "$LAB_DIR/h1/var-lib-botella/log/$guest.console.log"
    for ((round = 1; round <= 5 * rounds; round++)); do
        suspend_timed "$1 MiB" snapshot "$round" snapshot create "$guest" s --memory
        lab_on h1 botella snapshot delete "$guest" s >/dev/null
    done
    for ((round = 1; round <= rounds; round++)); do
        suspend_timed "$1 MiB" suspend "$round" suspend "$guest"
        suspend_timed "$1 MiB" resume "$round" resume "$guest" --on "h$((round % 2 + 1))"
    done
    lab_on h1 botella stop "$guest" >/dev/null
}

suspend_has_resumed() { (($(grep -c RESUME "$work/bare$1.out") > $2)); }

# suspend_bare MIB LOADER
suspend_bare() {
    local round us
    qemu-img create -q -f qcow2 "$work/bare.qcow2" 256M
    migration_drive=file=$work/bare.qcow2,format=qcow2 migration_bare_start "$1" -m "$1M" \
        -device "$2"
    lab_wait 120 "the bare guest" migration_writes "$work/bare$1.console"
    for ((round = 1; round <= rounds; round++)); do
        migration_qmp "$1" human-monitor-command '"command-line":"savevm s"'
        until_ready 120 savevm suspend_has_resumed "$1" $((round - 1))
        us=$(($(migration_last_us "$1" RESUME) - $(migration_last_us "$1" STOP)))
        result suspend "$1 MiB" savevm "$round" "{\"ms\": ${us}e-3, \"pause_ms\": ${us}e-3}"
    done
    reap "$migration_bare_pid"
    rm "$work/bare.qcow2"
}

bench_suspend() {
    local mib fill=$LAB_DATA/fill loader
    suspend_setup
    loader=loader,file=$fill,addr=0x4000000,force-raw=on
    for mib in "${suspend_sizes_mib[@]}"; do
        say "suspend: $mib MiB"
        head -c $((mib / 2))M /dev/urandom >"$fill"
        chmod 644 "$fill"
        sync "$fill"
        suspend_botella "$mib" "$loader"
        suspend_bare "$mib" "$loader"
    done
    jq -s 'def median: sort | .[(length - 1) / 2 | floor];
        map(select(.bench == "suspend")) | group_by(.what, .target) | map({
            what: .[0].what, target: .[0].target, runs: length, ms: (map(.ms) | median),
            pause_ms: (map(.pause_ms) | {median: median, max: max})})' \
        "$work/results" >"$work/suspend.json"
    lab_down
    # shellcheck disable=SC2034 # for work_end
    bench_at_end=
}

show_suspend() {
    jq -r '.[] | [.what, .target, .runs, .ms, .pause_ms.median, .pause_ms.max] | @tsv' \
        "$work/suspend.json" | awk -F '\t' '{
            printf "  %-9s %-9s %3d runs %7.0f ms", $1, $2, $3, $4
            if ($5 != "") printf "   pause: median %.0f ms, longest %.0f ms", $5, $6
            print "" }'
}
