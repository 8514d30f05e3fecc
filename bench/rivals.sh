# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # bench.sh, lib.sh and the lab share the variables
# Botella beside other ways to keep VM disks on a shared LUN.  Each gets a new array behind a cable
# with latency, and two hosts in User-mode Linux unless it is "native".  rivals/main.py measures.

export LAB_DIR=/run/botella-rivals-$$ LAB_DATA=/dev/shm/botella-rivals-$$ LAB_BUILD=$BENCH_BUILD
export LAB_QUIET=yes
read -r -a rivals_stacks \
    <<<"${RIVALS:-native botella lvm-qcow2 gfs2-thin gfs2-thick ocfs2 lvm-thin}"
rivals_rounds=${rounds_given:-$((quick ? 1 : 5))}
rivals_packages=(kmod iproute2 procps udev socat open-iscsi sg3-utils lvm2 lvm2-lockd
    thin-provisioning-tools gfs2-utils dlm-controld corosync ocfs2-tools qemu-system-common
    qemu-utils mount e2fsprogs)

# The hosts' root, which they mount read-only.  Botella's programs bring their libraries.
rivals_root() {
    local root=$LAB_CACHE/rivals/root
    if [[ ! -e $root ]]; then
        say "rivals: installing Debian 12 in $root"
        rm -rf "$root.new" && mkdir -p "$root.new"
        "$top/lab/debian/bootstrap.sh" "$work/root.tar" "${rivals_packages[@]}" \
            >"$work/root.log" 2>&1 || die "mmdebstrap failed: $(tail -n 3 "$work/root.log")"
        tar -C "$root.new" -xf "$work/root.tar" && mv "$root.new" "$root"
    fi
    cp -au "$LAB_CACHE/uml/lib/modules" "$root/usr/lib/"
    cp -f "$LAB_DIR"/bin/* "$BENCH_BUILD/bench/vhost-load" \
        "$top"/bench/rivals/{init,fence}.sh "$root/usr/local/bin/"
    debian_libraries "$LAB_DIR"/bin/* |
        while read -r library; do [[ -e $root$library ]] || cp -L "$library" "$root$library"; done
}

# The hosts are on a bridge in the lab's h1.  Only the way to the array has latency.
rivals_network() {
    lab_net_on h1 ip link del san0
    spawn delay "$BENCH_BUILD/lab/delay-line" slow "${RIVALS_ONE_WAY_MS:-5}" "$(lab_pid net)" \
        "$(lab_pid h1)"
    until_ready 10 "the cable" lab_net_on h1 ip link set slow up 2>/dev/null
    lab_net_on net ip link set slow master btl-san up
    lab_net_on h1 ip -batch - <<END
link add hosts up address 52:54:00:00:00:99 type bridge forward_delay 0
address add $SAN_PREFIX.99/24 dev hosts
link set slow master hosts
END
}

# rivals_run BENCH PROGRAM ARGUMENT...: runs a program of rivals/ in the lab's h1.
rivals_run() {
    cp "$BENCH_BUILD/bench/vhost-load" "$LAB_DIR/bin/"
    lab_on h1 env BENCH_BASELINE="$BENCH_BASELINE" python3 -B "$top/bench/rivals/$2" "${@:3}" \
        >"$work/rows" || die "$2 $3 has failed"
    rivals_collect "$1"
}

# rivals_collect BENCH: turns the rows of such a program into results.
rivals_collect() {
    local what target round figures
    while IFS=$'\t' read -r what target round figures; do
        result "$1" "$what" "$target" "$round" "$figures"
    done <"$work/rows"
    summary "$1" - value | jq --slurpfile all "$work/results" 'map(. as $row
        | [$all[] | select(.what == $row.what and .target == $row.target).value]
        | $row + {min: min, max: max})' >"$work/$1.json"
}

# shellcheck source=/dev/null
. "$top/lab/lab.sh"

bench_rivals() {
    local stack
    bench_at_end=lab_down
    for stack in "${rivals_stacks[@]}"; do
        say "rivals: $stack"
        lab_up --hosts 1 --array uml --size 16G --unmasked --no-cluster
        [[ $stack == native ]] || rivals_root
        rivals_network
        rivals_run rivals main.py "$stack" "$LAB_CACHE" "$(array_source)" "$rivals_rounds"
        reap "$spawned"
        lab_down
    done
}

# rivals_show BENCH
rivals_show() {
    jq -r 'sort_by(.what)[] | [.what, .target, .value, .min, .max, .iops, .commands, .kib,
        .longest_ms] | @tsv' "$work/$1.json" | awk -F '\t' '
        $1 != what { print what = $1 }
        { printf "  %-16s %8.2f (%.2f-%.2f)", $2, $3, $4, $5 }
        $6 != "" { printf "  %d requests/s", $6 }
        $7 != "" { printf "; per write %.2f LUN commands, %.1f KiB", $7, $8 }
        $9 != "" { printf "  longest write %d ms", $9 }
        { print "" }'
}
show_rivals() { rivals_show rivals; }

picture_rivals() {
    jq -r 'map(select((.what | endswith(", to raw")) and .target != "raw"))
        | map(select(.what | startswith("append") | not)) | group_by(.what)
        | (["row"] + (.[0] | map(.target))),
          (.[] | [.[0].what[:-8]] + map(.value)) | @tsv' \
        "$work/rivals.json" >"$work/rivals.tsv"
    gnuplot >"$work/gnuplot.log" 2>&1 - <<PLOT || die "no picture: $(<"$work/gnuplot.log")"
set terminal svg size 900,340 dynamic font "sans-serif,12" background "#ffffff"
set output "$1"
set datafile separator tab
set style data histogram
set style fill solid border -1
set grid ytics
set yrange [0:*]
set ylabel "Rate, as a ratio to the raw LUN"
set key outside top center horizontal autotitle columnhead
colors = "#1b6ca8 #e0b060 #909090 #505050 #c87070 #d8d8d8"
plot for [n=2:$(awk -F '\t' 'NR == 1 { print NF }' "$work/rivals.tsv")] "$work/rivals.tsv" \
    using n:xtic(1) linecolor rgb word(colors, n - 1)
PLOT
}
