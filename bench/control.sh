# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh sets top, work and quick
# The control plane in a lab of nine hosts, with 1 running guest, 64 running, and 640 defined of
# which 64 run.  The guests have a disk and no operating system, so they are idle.
#
#   list, status  the whole command, median of 21 runs on a host that runs few of the guests
#   reads         read requests per second that reach the array's disk while nobody does anything
#   memory        the highest resident size that any botellad has had (VmHWM)
#
# BENCH_BUILD can name the build folder of another version to measure that one.

export LAB_DIR=/run/botella-bench LAB_DATA=$BENCH_DATA/botella-bench-lab LAB_BUILD=$BENCH_BUILD
export LAB_QUIET=yes

control_setup() {
    local host
    # shellcheck source=/dev/null
    . "$top/lab/lab.sh"
    say "control: bringing up a lab"
    # shellcheck disable=SC2034 # bench/lib.sh runs it
    bench_at_end=lab_down
    lab_up --hosts "$control_hosts" --profile safe --size 8G
    lab_on h1 mkfs.botella -q --label big --zone intranet --profile safe "$(array_source)"
    for host in $(lab_hosts); do
        lab_on "$host" mkdir -p /vmfs/big
        lab_on "$host" mount -t botella "$(array_source)" /vmfs/big
    done
    control_defined=0 control_running=0
}

# control_grow DEFINED RUNNING: guests start on all hosts but the standby, in turn.
control_grow() {
    local host
    # shellcheck disable=SC2016 # expanded on the host
    lab_on h1 bash -ec 'for ((n = $0 + 1; n <= $1; n++)); do
        botella create "g$n" memory=32M display=none --disk 16M; done' \
        "$control_defined" "$1" >"$work/create.log"
    control_defined=$1
    while ((control_running < $2)); do
        host=h$((control_running++ % (control_hosts - 1) + 1))
        lab_on "$host" botella start "g$control_running" >"$work/start.log"
    done
}

# control_time VERB: median milliseconds.
control_time() {
    # shellcheck disable=SC2016 # expanded on the host
    lab_on h2 bash -ec 'for ((n = 0; n < 21; n++)); do
        began=${EPOCHREALTIME/./}
        botella "$0" >/dev/null
        echo $((${EPOCHREALTIME/./} - began))
    done' "$1" | jq -s 'sort | .[10] / 1000'
}

control_reads() {
    printf '%s\n' '{"execute":"qmp_capabilities"}' '{"execute":"query-blockstats"}' |
        socat -t 1 - "UNIX-CONNECT:$LAB_DIR/array/qmp.sock" |
        jq -s '[.[].return | arrays | .[].stats.rd_operations] | add'
}

control_memory_kib() {
    local pid
    find "$(lab_cgroup_root)" -name cgroup.procs -exec cat {} + | while read -r pid; do
        awk '$1 == "Name:" && $2 != "botellad" { exit } $1 == "VmHWM:" { print $2 }' \
            "/proc/$pid/status" 2>/dev/null || continue
    done | sort -n | tail -n 1
}

control_measure() {
    local reads began rate
    say "control: $1 guests, $2 running"
    control_grow "$1" "$2"
    sleep "$((quick ? 5 : 25))" # until the hosts have caught up with the last change
    reads=$(control_reads) began=$EPOCHREALTIME
    sleep "$((quick ? 5 : 30))"
    rate=$(jq -n "($(control_reads) - $reads) / ($EPOCHREALTIME - $began)")
    jq -nc --argjson defined "$1" --argjson running "$2" --argjson reads "$rate" \
        --argjson list "$(control_time list)" --argjson status "$(control_time status)" \
        --argjson listed "$(lab_on h2 botella list --json |
            jq 'map(select(.state == "running")) | length')" \
        --argjson memory "$(control_memory_kib)" \
        '{defined: $defined, running: $running, listed_running: $listed, list_ms: $list,
          status_ms: $status, idle_reads_per_s: $reads, botellad_mib: ($memory / 1024)}' |
        tee -a "$work/control.lines" >&2
}

bench_control() {
    control_hosts=$((quick ? 3 : 9))
    control_setup
    control_measure 1 1
    control_measure "$((quick ? 4 : 64))" "$((quick ? 4 : 64))"
    control_measure "$((quick ? 40 : 640))" "$control_running"
    jq -s --argjson hosts "$control_hosts" '{hosts: $hosts, rows: .}' "$work/control.lines" \
        >"$work/control.json"
    lab_down
    # shellcheck disable=SC2034
    bench_at_end=
}

show_control() {
    jq -r 'def cell: . * 10 | round / 10 | "            \(.)" | .[-12:];
        "\(.hosts) hosts",
        "     defined     running      listed     list ms   status ms     reads/s         MiB",
        (.rows[] | [.defined, .running, .listed_running, .list_ms, .status_ms, .idle_reads_per_s,
                    .botellad_mib] | map(cell) | add)' "$work/control.json"
}
