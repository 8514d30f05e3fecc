# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # bench.sh, lib.sh and backup.sh set these
# The time of a backup's drill, for a guest with a data disk and one with ten times as much on it.
# Both boot the lab's kernel, and are proven by a port.  BENCH_DRILL_MIB sets the smaller size.

# shellcheck source=bench/backup.sh
. "$top/bench/backup.sh"

# drill_guest NAME MIB
drill_guest() {
    backup_cli create "$1" memory=128M nic.0.network=none "boot.kernel=$work/guest/vmlinuz" \
        "boot.initrd=$work/guest/initrd.gz" "boot.append=console=ttyS0 quiet guest.ip=10.0.0.9" \
        drill.address=10.0.0.9 drill.ports=7 --disk 64M >/dev/null
    backup_cli disk add "$1" "$2M" >/dev/null
    backup_fio "$work/volume/vms/$1/disk1.img" --rw=write --bs=1M --direct=1 --size="$2M"
    backup_cli backup run "$1" --to "$work/target" >"$work/timed.out" 2>&1 ||
        die "backup: $(<"$work/timed.out")"
}

# drill_timed NAME ROUND: the whole command, with the deletion of the copy.
drill_timed() {
    local began=$EPOCHREALTIME
    backup_cli drill run backup "$1" --from "$work/target" >"$work/timed.out" 2>&1 ||
        die "drill: $(<"$work/timed.out")"
    result drill backup "$1" "$2" "$(jq -n "{seconds: ($EPOCHREALTIME - $began)}")"
}

bench_drill() {
    local round
    backup_mib=${BENCH_DRILL_MIB:-$((quick ? 32 : 512))}
    backup_host
    (
        export LAB_BUILD=$BENCH_BUILD
        # shellcheck source=/dev/null
        for file in lib kernel guest; do . "$top/lab/$file.sh"; done
        kernel_fetch
        mkdir -m 755 "$work/guest"
        guest_image_make "$work/guest"
    )
    mkdir -p "$work/target"
    drill_guest small "$backup_mib"
    drill_guest large $((backup_mib * 10))

    for ((round = 1; round <= rounds; round++)); do
        say "drill: round $round of $rounds"
        drill_timed small "$round"
        drill_timed large "$round"
    done
    reap "$backup_daemon"
    volume_down volume "$backup_volume"
    summary drill small seconds >"$work/drill.json"
}

show_drill() {
    jq -r --arg mib "$backup_mib" '
        def fixed: . * 100 | round / 100;
        "The drill of a backup with \($mib) MiB of data, and with ten times as much",
        (.[] | "  \(.target): \(.seconds | fixed) s, \(.ratio | fixed) times the small one")
        ' "$work/drill.json"
}
