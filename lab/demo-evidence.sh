# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# What the demo judges by, all of it seen from outside: consoles, the disk, what each host wrote to the LUN, what each QEMU said.
# Uses lab/demo.sh.

readonly WITNESS_PATH=/var/lib/botella/witness/$GUEST
witness_pipe() { echo "$LAB_DIR/$1/var-lib-botella/witness/$GUEST"; }

# On each host a monitor of the guest's QEMU that only the witness uses (lab/demo-witness.c); it outlives the host.
evidence_begin() {
    local host
    for host in "${hosts[@]}"; do
        : >"$LAB_DIR/$host/writes"
        : >"$LAB_DIR/$host/cpus"
        mkdir -p "$(dirname "$(witness_pipe "$host")")"
        lab_spawn net "$LAB_DIR/$host/log/witness.log" "$LAB_BUILD/lab/demo-witness" "$host" "$(witness_pipe "$host")" \
            "$LAB_DIR/$host/cpus"
        lab_wait 10 "the witness of $host" test -p "$(witness_pipe "$host").out" || demo_failed "no witness of $host"
    done
}

now_ns() { "$LAB_BUILD/lab/demo-check" --now; }
console() { echo "$LAB_DIR/$1/var-lib-botella/log/$GUEST.console.log"; }
printed() { if [[ -e $(console "$1") ]]; then grep -c "^record " "$(console "$1")" || :; else echo 0; fi; }
has_printed() { (($(printed "$1") >= $2)); }

# cpus_ns HOST RESUME|STOP: when the QEMU there first said so; nothing if never.
cpus_ns() { awk -v what="$2" '$2 == what { print $3; exit }' "$LAB_DIR/$1/cpus"; }
# event HOST JQ-FILTER: of the events that botellad on the host has kept.
event() { jq -r "$2" "$LAB_DIR/$1/var-lib-botella/events.jsonl" 2>/dev/null; }
ms() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%d", (a - b) / 1e6 }'; }

# The disk, as far as the guest has written it and a bit beyond; through the host that owns it.
evidence_disk() {
    local megabytes
    megabytes=$((($(printed h1) + $(printed h2) + $(printed h3) + 64) / 256 + 1))
    lab_on h3 dd if="$VOLUME/vms/$GUEST/disk0.img" of="$LAB_DIR/disk" bs=1M count=$megabytes iflag=direct status=none
}

# Runs the judge: status 0, all promises were kept; 1, they were not; 2, it could not look.
evidence_judge() {
    local host arguments=()
    for host in "${hosts[@]}"; do
        cp "$(console "$host")" "$LAB_DIR/$host/console.log"
        arguments+=(--console "$host=$LAB_DIR/$host/console.log" --writes "$LAB_DIR/$host/writes")
    done
    [[ ! -e $(second_console) ]] || arguments+=(--console "h1=$(second_console)")
    cat "$LAB_DIR"/h*/cpus >"$LAB_DIR/cpus"
    "$LAB_BUILD/lab/demo-check" --disk "$LAB_DIR/disk" "${arguments[@]}" --cpus "$LAB_DIR/cpus" --dead "h2=$killed_ns" \
        --least "$RECORDS" --copying "$copying_ns:$(cpus_ns h1 STOP):$RECORDS_COPYING" >"$LAB_DIR/verdict.json"
}

# The timeline of the failover, as the host that fenced has kept it, beside what was seen from outside.
evidence_timeline() {
    local host history times
    for host in h1 h3; do
        history=$LAB_DIR/$host/history.json
        lab_on "$host" botella failover history --json >"$history"
        times=$(jq '[.[] | select(.host == "h2" and .times.fenced)] | last | .times // empty' "$history")
        [[ -z $times ]] || break
    done
    [[ -n $times ]] || demo_failed "no host has a timeline of the failover"
    fence_begin_ns=$(jq '.fence_begin // .fenced' <<<"$times")
    fenced_ns=$(jq .fenced <<<"$times")
    replayed_ns=$(jq '.replayed // .recovered' <<<"$times")
    recovered_ns=$(jq '.recovered // .replayed' <<<"$times")
}

evidence_figures() {
    local running_ns guest_ns
    running_ns=$(cpus_ns h3 RESUME)
    guest_ns=$(jq '.hosts.h3.first_record_ns // empty' "$LAB_DIR/verdict.json")
    [[ -n $running_ns && -n $guest_ns ]] || demo_failed "the standby's timeline is not complete"
    failover_detect_ms=$(ms "$fence_begin_ns" "$cut_ns")
    failover_fence_ms=$(ms "$fenced_ns" "$fence_begin_ns")
    failover_running_ms=$(ms "$running_ns" "$cut_ns")
    failover_guest_ms=$(ms "$guest_ns" "$cut_ns")
    say "timeline of the failover, milliseconds after the cut"
    printf '   %6d  %s\n' 0 "h2 is cut off" \
        "$failover_detect_ms" "suspected by heartbeat and network; fencing begins" \
        "$(ms "$fenced_ns" "$cut_ns")" "fenced: nothing of h2 reaches the LUN any more" \
        "$(ms "$replayed_ns" "$cut_ns")" "its journal is replayed" \
        "$(ms "$recovered_ns" "$cut_ns")" "its slot is free: its locks are released" \
        "$failover_running_ms" "the guest's CPUs run on h3: what is ours took $failover_running_ms ms" \
        "$failover_guest_ms" "its first new record is on the disk: its own boot took $((failover_guest_ms - failover_running_ms)) ms"
    echo "   Guests run under $(evidence_accel) here."
}
evidence_accel() { grep -qh 'guests run with kvm' "$LAB_DIR/h1/log/botellad.log" && echo KVM || echo "TCG (emulation, no KVM)"; }
