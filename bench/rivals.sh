# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # bench.sh, lib.sh and the lab share the variables
# Botella beside other ways to keep VM disks on a shared LUN.  Each gets a new array and two hosts
# in User-mode Linux, behind a cable with latency.  rivals/main.py measures.

export LAB_DIR=/run/botella-rivals-$$ LAB_DATA=/dev/shm/botella-rivals-$$ LAB_BUILD=$BENCH_BUILD
export LAB_QUIET=yes
read -r -a rivals_stacks <<<"${RIVALS:-raw botella lvm-qcow2 gfs2-thin gfs2-thick ocfs2 lvm-thin}"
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
    ldd "$LAB_DIR"/bin/* | awk '$2 == "=>" { print $3 }' |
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

bench_rivals() {
    local round stack what figures
    # shellcheck source=/dev/null
    . "$top/lab/lab.sh"
    bench_at_end=lab_down
    for ((round = 1; round <= ${rounds_given:-1}; round++)); do
        for stack in "${rivals_stacks[@]}"; do
            say "rivals: round $round, $stack"
            lab_up --hosts 1 --array uml --size 16G --unmasked --no-cluster
            rivals_root
            rivals_network
            lab_on h1 python3 -B "$top/bench/rivals/main.py" "$stack" "$LAB_CACHE" \
                "$(array_source)" $((quick ? 2 : 32)) >"$work/rows" || die "$stack has failed"
            while IFS=$'\t' read -r what figures; do
                result rivals "$what" "$stack" "$round" "$figures"
            done <"$work/rows"
            reap "$spawned"
            lab_down
        done
    done
    summary rivals botella value >"$work/rivals.json"
}

show_rivals() {
    echo "The ratio is to Botella.  LUN commands and KiB are per request of the guest."
    jq -r 'sort_by(.what)[] | [.what, .target, .value, .ratio, .commands, .kib] | @tsv' \
        "$work/rivals.json" | awk -F '\t' '
        $1 != what { what = $1; printf "%-50s %7s %9s %7s\n", what, "ratio", "commands", "KiB" }
        { printf "  %-12s %35.2f %7.2f", $2, $3, $4 }
        $5 != "" { printf " %9.2f %7.1f", $5, $6 }
        { print "" }'
}

picture_rivals() {
    jq -r 'map(select((.what | endswith(", IOPS")) and .target != "raw")) | group_by(.what)
        | (["row"] + (.[0] | map(.target))), (.[] | [.[0].what[:-6]] + map(.value)) | @tsv' \
        "$work/rivals.json" >"$work/rivals.tsv"
    gnuplot >"$work/gnuplot.log" 2>&1 - <<PLOT || die "no picture: $(<"$work/gnuplot.log")"
set terminal svg size 900,340 dynamic font "sans-serif,12" background "#ffffff"
set output "$1"
set datafile separator tab
set style data histogram
set style fill solid border -1
set grid ytics
set yrange [0:*]
set ylabel "4 KiB IOPS at depth 4"
set key outside top center horizontal autotitle columnhead
colors = "#1b6ca8 #e0b060 #909090 #505050 #c87070 #d8d8d8"
plot for [n=2:$(awk -F '\t' 'NR == 1 { print NF }' "$work/rivals.tsv")] "$work/rivals.tsv" \
    using n:xtic(1) linecolor rgb word(colors, n - 1)
PLOT
}
