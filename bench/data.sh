# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# The data path: a fully written file of a mounted volume beside the LUN it lies on, beside others that serve a file, and beside a FUSE
# daemon that does nothing.  Targets "file ...": all on the same file system of this machine, fio with io_uring and direct I/O.  Targets
# "iscsi ...": the same over an iSCSI target on the loopback (istgt, which serves from the page cache).
#
# Each kind of load: fio's rw, bytes of an I/O, how many at once, "flush" if each write is done when it is durable, its title.
data_whats=(rr1 rw1 mx1 rr32 rw32 mx32 fl1 fl16 sr8k sw8k sr8m sw8m)
declare -A data_loads=(
    [rr1]="randread 4096 1 - 4 KiB random read, depth 1"
    [rw1]="randwrite 4096 1 - 4 KiB random write, depth 1"
    [mx1]="randrw 4096 1 - 4 KiB random, 70 % reads, depth 1"
    [rr32]="randread 4096 32 - 4 KiB random read, depth 32"
    [rw32]="randwrite 4096 32 - 4 KiB random write, depth 32"
    [mx32]="randrw 4096 32 - 4 KiB random, 70 % reads, depth 32"
    [fl1]="randwrite 4096 1 flush 4 KiB random write, a flush after each"
    [fl16]="randwrite 4096 16 flush the same, 16 writers at once"
    [sr8k]="read 65536 8 - 64 KiB sequential read, depth 8"
    [sw8k]="write 65536 8 - 64 KiB sequential write, depth 8"
    [sr8m]="read 1048576 8 - 1 MiB sequential read, depth 8"
    [sw8m]="write 1048576 8 - 1 MiB sequential write, depth 8")

# data_load WHAT: sets $rw, $bytes, $depth, $flush, $title.
data_load() { read -r rw bytes depth flush title <<<"${data_loads[$1]}"; }

data_setup() {
    local bytes=$((size_mib << 20))
    say "data: writing files of $size_mib MiB"
    truncate -s $((size_mib * 2 + 1024))M "$work/volume.img"
    "$BENCH_BUILD/mkfs.botella" -q -L bench --slots 4 "$work/volume.img"
    volume_up vmfs "$work/volume.img"
    data_file_pid=$volume_pid
    mkdir -p "$work/pt"
    passthrough_up
    data_fill "$work/vmfs/disk" "$work/raw.img" "$work/qsd.img" "$work/pass.img" "$work/nbd.img"
    vhost_up vmfs "$work/disk.sock"
    qsd_up qsd "$work/export" "driver=file,filename=$work/qsd.img,cache.direct=on,aio=io_uring"
    data_qsd_pid=$spawned
    data_nbd_up
    mkdir "$work/null"
    spawn fuse-null "$BENCH_BUILD/bench/fuse-null" "$bytes" "$work/null"
    data_null_pid=$spawned
    bench_mounts+=("$work/null")
    until_ready 20 fuse-null is_mounted "$work/null"

    truncate -s $((size_mib * 2 + 1024))M "$work/iscsi0.img"
    truncate -s "$bytes" "$work/iscsi1.img" "$work/iscsi2.img"
    istgt_up "$work/iscsi0.img" "$work/iscsi1.img" "$work/iscsi2.img"
    "$BENCH_BUILD/mkfs.botella" -q -L ibench --slots 4 "$target/0"
    volume_up ivmfs "$target/0"
    data_iscsi_pid=$volume_pid
    data_fill "$work/ivmfs/disk" "$work/iscsi1.img" "$work/iscsi2.img"
    qsd_up qsdi "$work/iexport" "driver=iscsi,transport=tcp,portal=$portal,target=$iqn,lun=2"
    data_qsdi_pid=$spawned
}

data_fill() {
    local file
    for file; do
        fio --name=fill --filename="$file" --rw=write --bs=1M --iodepth=8 --ioengine=io_uring --direct=1 \
            --size="${size_mib}M" --output=/dev/null || die "cannot write $file"
    done
}

# vhost_up VOLUME SOCKET: the same file of the volume, as a guest's disk that mount.botella serves past the kernel.
vhost_up() {
    local answer
    mkdir "$work/$1/vms/bench"
    ln "$work/$1/disk" "$work/$1/vms/bench/disk"
    answer=$(jq -cn --arg socket "$2" '{id: 1, call: "disk.serve", args: {guest: "bench", file: "disk", $socket, user: 0}}' |
        socat -t 20 - "UNIX:$work/run/$1.sock")
    [[ $(jq 'has("result")' <<<"$answer") == true ]] || die "the disk is not served: $answer"
}

# The passthrough example of libfuse, compiled from the package it comes in, with writes of at most 128 KiB: then libfuse can
# hand the pages over through a pipe; else it copies them to where direct I/O refuses them.
passthrough_up() {
    local examples=/usr/share/doc/libfuse3-dev/examples
    if [[ ! -e $examples/passthrough_ll.c ]]; then      # machines without documentation
        (cd "$work" && apt-get download -qq libfuse3-dev && dpkg -x libfuse3-dev_*.deb fuse) >/dev/null 2>&1 ||
            die "libfuse's example cannot be had"
        examples=$work/fuse$examples
    fi
    sed '/^static void lo_init/,/^{/ s/^{/{\n\tconn->max_write = 131072;/' "$examples/passthrough_ll.c" >"$work/passthrough_ll.c"
    # shellcheck disable=SC2046
    gcc -O2 -w -I"$examples" -o "$work/passthrough_ll" "$work/passthrough_ll.c" $(pkg-config --cflags --libs fuse3)
    spawn passthrough "$work/passthrough_ll" -f -o "source=$work,cache=never,allow_other" "$work/pt"
    data_pass_pid=$spawned
    bench_mounts+=("$work/pt")
    until_ready 20 passthrough_ll is_mounted "$work/pt"
}

# qsd_up NAME MOUNTPOINT BLOCKDEV: qemu-storage-daemon shows a block device as a file.
qsd_up() {
    : >"$2"
    spawn "$1" qemu-storage-daemon --blockdev "$3,node-name=n" \
        --export "type=fuse,id=e,node-name=n,mountpoint=$2,writable=on"
    bench_mounts+=("$2")
    until_ready 20 qemu-storage-daemon is_mounted "$2"
}

# qemu-storage-daemon serves a file over NBD, on a local socket: what a program of its own could use instead of a mount.
data_nbd_up() {
    spawn nbd qemu-storage-daemon --blockdev "driver=file,filename=$work/nbd.img,cache.direct=on,aio=io_uring,node-name=n" \
        --nbd-server "addr.type=unix,addr.path=$work/nbd.sock,max-connections=0" --export type=nbd,id=e,node-name=n,name=,writable=on
    data_nbd_pid=$spawned
    until_ready 20 "qemu-storage-daemon's NBD" test -S "$work/nbd.sock"
}

# load_fio FILE WHAT [SERVER]: prints figures as JSON.  FILE may be the URI of an NBD server.
load_fio() {
    local rw bytes depth flush title before after how=(--ioengine=io_uring --direct=1 --filename="$1") sync=--fdatasync=1
    data_load "$2"
    [[ $1 != nbd+unix:* ]] || how=(--ioengine=nbd --uri="$1") sync=--fsync=1
    # Each of the writers waits for its own flush.
    if [[ $flush == flush ]]; then how+=($sync --numjobs="$depth" --group_reporting --iodepth=1); else how+=(--iodepth="$depth"); fi
    before=$(cpu_of ${3:+"$3"})
    fio --name=load "${how[@]}" --rw="$rw" --rwmixread=70 --bs="$bytes" --size="${size_mib}M" \
        --time_based --runtime="$(printf %.0f "${seconds}e3")ms" \
        --norandommap --randrepeat=0 --output-format=json --output="$work/fio.json" >"$work/fio.log" 2>&1 ||
        die "fio failed on $1: $(tail -n 1 "$work/fio.log")"
    after=$(cpu_of ${3:+"$3"})
    # fio has the time of a write and that of its flush apart: with flushes the mean is made of the rate.
    jq -c --argjson cpu "$(awk -v a="$after" -v b="$before" 'BEGIN { print a - b }')" --arg server "${3:-}" --arg flush "$flush" \
        --argjson depth "$depth" '[.jobs[0] | .read, .write | select(.total_ios > 0)] as $ways | ($ways | map(.total_ios) | add) as $ios
         | {iops: ($ways | map(.iops) | add)}
           + (if $flush == "flush" then {mean_us: (1e6 * $depth / ($ways | map(.iops) | add))} else
                {mean_us: (($ways | map(.lat_ns.mean * .total_ios) | add) / $ios / 1000),
                 p99_us: (($ways | map(.clat_ns.percentile["99.000000"]) | max) / 1000)} end)
           + (if $server == "" then {} else {cpu_s_per_million: ($cpu * 1000000 / $ios)} end)' "$work/fio.json"
}

# load_vhost SOCKET WHAT SERVER: the same from a disk that is served past the kernel.
load_vhost() {
    local rw bytes depth flush title before flags=()
    data_load "$2"
    case $rw in *write) flags+=(-w) ;; randrw) flags+=(-m 70) ;; esac
    [[ $rw == rand* ]] || flags+=(-q)
    [[ $flush != flush ]] || flags+=(-f)
    before=$(cpu_of "$3")
    "$BENCH_BUILD/bench/vhost-load" "${flags[@]}" -b $bytes -d "$depth" -t "$seconds" "$1" >"$work/vhost.json" || die "vhost-load failed"
    jq -c --argjson cpu "$(awk -v a="$(cpu_of "$3")" -v b="$before" 'BEGIN { print a - b }')" \
        '{iops, mean_us, p99_us, cpu_s_per_million: ($cpu * 1000000 / .total_ios)}' "$work/vhost.json"
}

load_lun() {
    local rw bytes depth flush title flags=()
    data_load "$2"
    case $rw in *write) flags+=(-w) ;; randrw) flags+=(-m 70) ;; esac
    [[ $rw == rand* ]] || flags+=(-q)
    [[ $flush != flush ]] || flags+=(-f)
    "$BENCH_BUILD/bench/lun-load" "${flags[@]}" -b "$bytes" -d "$depth" -t "$seconds" "$1" || die "lun-load failed on $1"
}

bench_data() {
    local what round rw bytes depth flush title
    data_setup
    for ((round = 1; round <= rounds; round++)); do
        for what in "${data_whats[@]}"; do
            data_load "$what"
            say "data: round $round of $rounds, $title"
            result data "$what" "file raw" "$round" "$(load_fio "$work/raw.img" "$what")"
            result data "$what" "file botella" "$round" "$(load_fio "$work/vmfs/disk" "$what" "$data_file_pid")"
            result data "$what" "file botella vhost-user" "$round" "$(load_vhost "$work/disk.sock" "$what" "$data_file_pid")"
            result data "$what" "file qemu-storage-daemon" "$round" "$(load_fio "$work/export" "$what" "$data_qsd_pid")"
            result data "$what" "file libfuse passthrough" "$round" "$(load_fio "$work/pt/pass.img" "$what" "$data_pass_pid")"
            result data "$what" "file NBD" "$round" "$(load_fio "nbd+unix:///?socket=$work/nbd.sock" "$what" "$data_nbd_pid")"
            result data "$what" "file empty FUSE" "$round" "$(load_fio "$work/null/disk" "$what" "$data_null_pid")"
            result data "$what" "iscsi raw" "$round" "$(load_lun "$target/1" "$what")"
            result data "$what" "iscsi botella" "$round" "$(load_fio "$work/ivmfs/disk" "$what" "$data_iscsi_pid")"
            result data "$what" "iscsi qemu-storage-daemon" "$round" "$(load_fio "$work/iexport" "$what" "$data_qsdi_pid")"
        done
    done
    volume_down vmfs "$data_file_pid"
    volume_down ivmfs "$data_iscsi_pid"
    "$BENCH_BUILD/fsck.botella" "$work/volume.img" >"$work/fsck.log" || die "fsck found damage: $(cat "$work/fsck.log")"
    summary data =raw iops >"$work/data.json"
}

show_data() { show_loads "$work/data.json" "${data_whats[@]}"; }

# show_loads FILE WHAT...
show_loads() {
    local what rw bytes depth flush title
    for what in "${@:2}"; do
        data_load "$what"
        echo "$title"
        jq -r --arg what "$what" '.[] | select(.what == $what)
            | [.target, (.iops | round), (.ratio * 100 | round / 100), (.ratio_min * 100 | round / 100),
               (.ratio_max * 100 | round / 100), (.mean_us | round), (if .p99_us then .p99_us | round else "-" end),
               (if .cpu_s_per_million then .cpu_s_per_million * 10 | round / 10 else "-" end)] | @tsv' "$1" |
            awk -F'\t' 'BEGIN { printf "  %-28s %9s  %-18s %8s %8s %12s\n", "", "IOPS", "ratio to raw", "mean us", "p99 us", "CPU s/M I/O" }
                { printf "  %-28s %9s  %.2f (%.2f - %.2f) %8s %8s %12s\n", $1, $2, $3, $4, $5, $6, $7, $8 }'
    done
}

# picture_data FILE: the ratios to the raw LUN as an SVG.
picture_data() {
    local what rw bytes depth flush title
    for what in "${data_whats[@]}"; do
        data_load "$what"
        title=${title//iB /iB\\n}
        jq -r --arg what "$what" --arg title "${title//, /,\\n}" 'map(select(.what == $what)) | map({(.target): .ratio}) | add as $of
            | ["file botella", "file qemu-storage-daemon", "file libfuse passthrough", "file NBD"] | map($of[.])
            | [$title] + . | map(. // 0 | tostring) | join("\t")' \
            "$work/data.json"
    done >"$work/data.tsv"
    gnuplot >"$work/gnuplot.log" 2>&1 - <<PLOT || die "no picture: $(tail -n 1 "$work/gnuplot.log")"
set terminal svg size 1200,420 dynamic font "sans-serif,12" background "#ffffff"
set output "$1"
set datafile separator tab
set title "A file on a mounted volume, and others, beside the raw file (1.0)"
set style data histogram
set style histogram clustered gap 1
set style fill solid border -1
set grid ytics
set yrange [0:*]
set ylabel "operations a second, ratio to raw"
set xtics font ",9" noenhanced
set bmargin 5
set key outside top center horizontal
plot "$work/data.tsv" using 2:xtic(1) title "Botella" linecolor "#1b6ca8", "" using 3 title "qemu-storage-daemon, FUSE" linecolor "#c8c8c8", \
     "" using 4 title "libfuse passthrough" linecolor "#909090", "" using 5 title "qemu-storage-daemon, NBD" linecolor "#e0b060", \
     1 notitle linecolor "#a02020"
PLOT
}
