# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# What the benchmarks share: a work folder, daemons that end with it, mounts, loads, results.
#
# A result is one JSON object in $work/results: bench, what, target, round, and figures.  Targets of one round run one after
# the other; a ratio is made of two figures of the same round, and the median of the rounds' ratios is told.

: "${BENCH_BUILD:=$top/build}"
export BOTELLA_WATCHDOG=off # it would reset this machine
bench_pids=()
bench_mounts=()
bench_at_end=''         # a command to run then

say() { echo "bench: $*" >&2; }
die() { say "$*"; exit 1; }

work_begin() {
    work=$(mktemp -d "$BENCH_DATA/botella-bench.XXXXXX")
    trap work_end EXIT
    trap 'exit 130' INT TERM HUP
    mkdir "$work/run"
    : >"$work/results"
    dd if=/dev/null of="$work/results" oflag=direct status=none || die "$work does not support direct I/O: set BENCH_DIR"
}

work_end() {
    local pid dir
    trap '' INT TERM HUP
    ${bench_at_end:-:}
    for ((i = ${#bench_mounts[@]} - 1; i >= 0; i--)); do umount -l "${bench_mounts[i]}" 2>/dev/null || true; done
    for pid in "${bench_pids[@]}"; do kill -9 "$pid" 2>/dev/null || true; done
    for pid in "${bench_pids[@]}"; do wait "$pid" 2>/dev/null || true; done
    # The last users of a mount end a moment after it.
    for dir in "${bench_mounts[@]}"; do ! mountpoint -q "$dir" || umount -l "$dir" || true; done
    rm -rf --one-file-system "$work"
}

# spawn NAME COMMAND...: in the background; its output goes to $work/NAME.log, its pid to $spawned.
spawn() {
    "${@:2}" >"$work/$1.log" 2>&1 </dev/null &
    spawned=$!
    bench_pids+=("$spawned")
}

# Ends a daemon of ours and waits for it.
reap() {
    kill "-${2:-TERM}" "$1" 2>/dev/null || true
    wait "$1" 2>/dev/null || true
    forget "$1"
}

forget() {
    local pid left=()
    for pid in "${bench_pids[@]}"; do [[ $pid == "$1" ]] || left+=("$pid"); done
    bench_pids=("${left[@]}")
}

# until_ready SECONDS WHAT COMMAND...
until_ready() {
    local until=$((SECONDS + $1)) what=$2
    shift 2
    until "$@"; do
        ((SECONDS < until)) || die "gave up waiting for $what (see $work)"
        sleep 0.05
    done
}

is_mounted() { mountpoint -q "$1"; }
listens() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

free_port() {
    local port
    while :; do
        port=$((20000 + RANDOM % 12000)) # below the ephemeral ports
        listens "$port" || listens $((port + 1)) || { echo "$port"; return; }
    done
}

# volume_up NAME SOURCE [OPTIONS]: mounts SOURCE on $work/NAME; sets $volume_pid.
volume_up() {
    mkdir -p "$work/$1"
    spawn "mount-$1" "$BENCH_BUILD/mount.botella" "$2" "$work/$1" -F \
        -o "host=bench,hostid=00000000-0000-4000-8000-00000000bbbb,run-dir=$work/run,ctl=$work/run/$1.sock,${3:-nosuid}"
    volume_pid=$spawned
    bench_mounts+=("$work/$1")
    local i
    for ((i = 0; i < 600; i++)); do
        ! mountpoint -q "$work/$1" || return 0
        kill -0 "$volume_pid" 2>/dev/null || break
        sleep 0.1
    done
    cat "$work/mount-$1.log" >&2
    die "$2 cannot be mounted"
}

volume_down() {
    umount "$work/$1"
    wait "$2" || die "mount.botella of $1 ended with an error (see $work/mount-$1.log)"
    forget "$2"
}

# istgt, an iSCSI target that serves the given files as LUNs 0, 1, ...; sets $portal, $iqn, and $target, to which "/N" is added.
istgt_up() {
    local port file n=0
    port=$(free_port)
    {
        printf '[Global]\n  NodeBase "iqn.2026-11.bench"\n  PidFile %s/istgt.pid\n  AuthFile %s/auth.conf\n' "$work" "$work"
        printf '  MediaDirectory %s\n  LogFacility "local7"\n  Timeout 30\n  NopInInterval 20\n' "$work"
        printf '  DiscoveryAuthMethod None\n  MaxSessions 64\n  MaxConnections 4\n  MaxR2T 32\n  MaxOutstandingR2T 16\n'
        printf '  DefaultTime2Wait 2\n  DefaultTime2Retain 60\n  FirstBurstLength 262144\n  MaxBurstLength 1048576\n'
        printf '  MaxRecvDataSegmentLength 262144\n  InitialR2T Yes\n  ImmediateData Yes\n  DataPDUInOrder Yes\n'
        printf '  DataSequenceInOrder Yes\n  ErrorRecoveryLevel 0\n'
        printf '[UnitControl]\n  AuthMethod None\n  AuthGroup None\n  Portal UC1 127.0.0.1:%s\n  Netmask 127.0.0.1\n' $((port + 1))
        echo '[PortalGroup1]'
        seq -f "  Portal DA1 127.0.0.%g:$port" "${ISTGT_PORTALS:-1}"
        printf '[InitiatorGroup1]\n  InitiatorName "ALL"\n  Netmask 127.0.0.0/8\n'
        printf '[LogicalUnit1]\n  TargetName disk\n  TargetAlias "disk"\n  Mapping PortalGroup1 InitiatorGroup1\n'
        printf '  AuthMethod None\n  AuthGroup None\n  UseDigest Auto\n  UnitType Disk\n  QueueDepth 64\n'
        for file; do printf '  LUN%s Storage %s Auto\n' $((n++)) "$file"; done
    } >"$work/istgt.conf"
    : >"$work/auth.conf"
    chmod 600 "$work/auth.conf"
    spawn istgt istgt -D -c "$work/istgt.conf"
    until_ready 20 istgt listens "$port"
    portal=127.0.0.1:$port iqn=iqn.2026-11.bench:disk
    target=iscsi://$portal/$iqn
}

# --- figures ------------------------------------------------------------------------------------------------------------------

# CPU seconds used so far by the given processes.
cpu_of() {
    local pid sum=0
    for pid; do
        [[ -r /proc/$pid/stat ]] || continue
        set -- $(sed 's/.*) //' "/proc/$pid/stat")
        sum=$((sum + ${12} + ${13}))
    done
    awk -v t="$sum" -v hz="$(getconf CLK_TCK)" 'BEGIN { print t / hz }'
}

# result BENCH WHAT TARGET ROUND JSON
result() {
    jq -cn --arg b "$1" --arg w "$2" --arg t "$3" --argjson r "$4" --argjson f "$5" \
        '{bench: $b, what: $w, target: $t, round: $r} + $f' >>"$work/results"
}

# Medians over the rounds of bench $1, and of the ratios of $3 to the figure of target $2 in the same round: a JSON array.
summary() {
    jq -s --arg bench "$1" --arg base "$2" --arg key "$3" '
        def median: sort | if length == 0 then null elif length % 2 == 1 then .[(length - 1) / 2]
                           else (.[length / 2 - 1] + .[length / 2]) / 2 end;
        map(select(.bench == $bench)) as $all
        | [$all[] | {what, target}] | reduce .[] as $x ([]; if index([$x]) then . else . + [$x] end)
        | map(. as $id
            | [$all[] | select(.what == $id.what and .target == $id.target)] as $runs
            | (reduce ($runs[0] | keys_unsorted[] | select(. as $k | ["bench", "what", "target", "round"] | index($k) | not)) as $k
                ({}; .[$k] = ([$runs[][$k]] | median))) as $figures
            | [$runs[] | . as $run | [$all[] | select(.what == $run.what and .round == $run.round and .target == ($base
                 | if startswith("=") then ($run.target | split(" ")[0]) + " " + .[1:] else . end))][0][$key] as $b
                 | select($b != null and $b > 0) | .[$key] / $b] as $ratios
            | $id + $figures + (if $ratios == [] then {} else
                {ratio: ($ratios | median), ratio_min: ($ratios | min), ratio_max: ($ratios | max)} end)
              + {rounds: ($runs | length)})' "$work/results"
}
