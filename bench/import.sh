# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # the variables of bench.sh and lib.sh
# `botella import` beside `qemu-img convert` to a plain file on the filesystem that holds the LUN.
# An import is durable when it returns, so qemu-img is timed both with and without a final sync.
# The LUN has been written before, so that the filesystem below allocates nothing; for the same
# reason qemu-img is also timed on a file that it has written before.

import_mib=$((quick ? 128 : 2048))

import_botella() { "$BENCH_BUILD/cli/botella" "$@" --root "$work/import-host"; }
import_ready() { import_botella "$@" >/dev/null 2>&1; }

# shellcheck disable=SC2034 # for cutover.sh
import_host() {
    local root=$work/import-host id
    [[ ! -e $root ]] || return 0
    import_botella init bench --name bench --address 127.0.0.1 --listen 127.0.0.1 \
        --port "$(free_port)" --zone bench >/dev/null
    id=$(sed -n 's/^uuid = //p' "$root/etc/botella/botella.conf")
    spawn import-botellad "$BENCH_BUILD/daemon/botellad" --root "$root" --stderr
    import_daemon=$spawned
    until_ready 60 botellad import_ready list
    truncate -s 64G "$work/import.img"
    "$BENCH_BUILD/mkfs.botella" -q -L import --zone bench --slots 4 "$work/import.img"
    mkdir "$work/import"
    spawn import-mount "$BENCH_BUILD/mount.botella" "$work/import.img" "$work/import" -F \
        -o "host=bench,hostid=$id,zone=bench,run-dir=$root/run/botella"
    import_mount=$spawned
    bench_mounts+=("$work/import")
    until_ready 60 "the volume" import_ready create first memory=16M
}

# A disk that is half empty; its data compresses to about three quarters.
import_sources() {
    local type raw=$work/sources/disk.raw
    mkdir "$work/sources"
    head -c $((import_mib * 3 / 8))M /dev/urandom | base64 -w 0 >"$raw"
    truncate -s "${import_mib}M" "$raw"
    for type; do
        qemu-img convert -f raw -O vmdk -o "subformat=$type" "$raw" "$work/sources/$type.vmdk"
        printf '%s\n' 'memSize = "64"' 'scsi0:0.present = "TRUE"' \
            "scsi0:0.fileName = \"$type.vmdk\"" >"$work/sources/$type.vmx"
    done
}

# import_timed TYPE TARGET ROUND COMMAND...
import_timed() {
    local began
    sync
    began=${EPOCHREALTIME/./}
    "${@:4}" >"$work/import.log" 2>&1 || die "$2 failed: $(<"$work/import.log")"
    result import "$1" "$2" "$3" "{\"ms\": $(((${EPOCHREALTIME/./} - began) / 1000))}"
}

import_convert() { qemu-img convert -f vmdk -O raw "$1" "$work/plain.raw"; }
import_again_synced() {
    qemu-img convert -n --target-is-zero -f vmdk -O raw "$1" "$work/plain.raw" &&
        sync "$work/plain.raw"
}
import_convert_synced() { import_convert "$1" && sync "$work/plain.raw"; }

bench_import() {
    local round type source guest types=(monolithicFlat monolithicSparse streamOptimized)
    dd if=/dev/zero of="$work/import.img" bs=1M oflag=direct status=none \
        count=$((rounds * ${#types[@]} * (import_mib / 2 + 16) + 256))
    import_host
    say "import: writing the source disks"
    import_sources "${types[@]}"
    for ((round = 1; round <= rounds; round++)); do
        say "import: round $round of $rounds"
        for type in "${types[@]}"; do
            source=$work/sources/$type
            import_timed "$type" qemu-img "$round" import_convert "$source.vmdk"
            rm "$work/plain.raw"
            import_timed "$type" "qemu-img + sync" "$round" import_convert_synced "$source.vmdk"
            import_timed "$type" "again + sync" "$round" import_again_synced "$source.vmdk"
            guest=${type,,}$round # not deleted, as that would unmap parts of the LUN
            import_timed "$type" import "$round" import_botella import "$source.vmx" --name "$guest"
            cmp "$work/plain.raw" "$work/import/vms/$guest/disk0.img" || die "the import differs"
            rm "$work/plain.raw"
        done
    done
    summary import "qemu-img + sync" ms >"$work/import.json"
}

show_import() {
    echo "A disk of $import_mib MiB, half full; ratios to qemu-img + sync"
    jq -r '.[] | [.what, .target, .ms, .ratio] | @tsv' "$work/import.json" |
        awk -F '\t' '{ printf "  %-18s %-16s %7d ms %6.2f\n", $1, $2, $3, $4 }'
}
