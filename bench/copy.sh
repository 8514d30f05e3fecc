# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh and lib.sh set the variables
# Everyday tools on a volume, beside the filesystem that holds its LUN.  Each is timed until its
# file is synced.

copy_cp() { cp --reflink=never "$work/source.img" "$1"; }
copy_dd() { dd if="$work/source.img" of="$1" bs=4k count=$((size_mib * 16)) status=none; }

# copy_timed TOOL TARGET ROUND FILE
copy_timed() {
    local began
    cat "$work/source.img" >/dev/null
    sync
    began=${EPOCHREALTIME/./}
    "copy_$1" "$4"
    sync "$4"
    result copy "$1" "$2" "$3" "{\"ms\": $(((${EPOCHREALTIME/./} - began) / 1000))}"
    cmp -n "$(stat -c %s "$4")" "$work/source.img" "$4" || die "the copy differs"
    rm "$4"
}

bench_copy() {
    local round tool size_mib=$((quick ? 64 : 512))
    truncate -s 16G "$work/copy.img"
    "$BENCH_BUILD/mkfs.botella" -q -L copy --slots 4 "$work/copy.img"
    volume_up copy "$work/copy.img"
    head -c "${size_mib}M" /dev/urandom >"$work/source.img"
    for ((round = 1; round <= rounds; round++)); do
        say "copy: round $round of $rounds"
        for tool in cp dd; do
            copy_timed $tool ext4 "$round" "$work/plain.img"
            copy_timed $tool botella "$round" "$work/copy/image"
        done
    done
    volume_down copy "$volume_pid"
    summary copy ext4 ms >"$work/copy.json"
}

show_copy() {
    echo "cp of an image, and dd of a sixteenth of it in writes of 4 KiB; time as a ratio to ext4"
    jq -r '.[] | [.what, .target, .ms, .ratio, .ratio_min, .ratio_max] | @tsv' "$work/copy.json" |
        awk -F '\t' '{ printf "  %-3s %-8s %6d ms %6.2f (%.2f - %.2f)\n", $1, $2, $3, $4, $5, $6 }'
}
