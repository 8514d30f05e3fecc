# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # work, quick, rounds and the pids are set by bench.sh and lib.sh
# 64 guests from a template with 8 GiB of data, by one `create --from`, beside 64 `clone` commands.

templates_count=64

templates_botella() { "$BENCH_BUILD/cli/botella" "$@" --root "$work/host"; }
templates_has_volume() { templates_botella volume show guests >/dev/null 2>&1; }
templates_responds() { templates_botella list >/dev/null 2>&1; }

templates_up() {
    local id
    templates_botella init bench --name bench --address 127.0.0.1 --listen 127.0.0.1 \
        --port "$(free_port)" >/dev/null
    spawn botellad "$BENCH_BUILD/daemon/botellad" --root "$work/host" --stderr
    templates_daemon=$spawned
    until_ready 120 botellad templates_responds
    id=$(sed -n 's/^uuid = //p' "$work/host/etc/botella/botella.conf")
    truncate -s 16G "$work/guests.img"
    "$BENCH_BUILD/mkfs.botella" -q -L guests --slots 4 "$work/guests.img"
    mkdir "$work/guests"
    spawn mount-guests "$BENCH_BUILD/mount.botella" "$work/guests.img" "$work/guests" -F \
        -o "host=bench,hostid=$id,run-dir=$work/host/run/botella"
    templates_mount=$spawned
    bench_mounts+=("$work/guests")
    until_ready 120 "the volume" is_mounted "$work/guests"
    until_ready 120 "the volume" templates_has_volume
}

templates_clone() {
    local i
    for ((i = 1; i <= templates_count; i++)); do templates_botella clone gold "new-$i"; done
}

templates_deploy() { templates_botella create new --from gold --count "$templates_count" "$@"; }
templates_seeded() { templates_deploy --address 10.0.0.1/24 --user ops; }

# templates_timed TARGET ROUND FUNCTION
templates_timed() {
    local i began=${EPOCHREALTIME/./}
    "$3" >/dev/null
    result templates guests "$1" "$2" "{\"us\": $((${EPOCHREALTIME/./} - began))}"
    for ((i = 1; i <= templates_count; i++)); do
        templates_botella delete "new-$i" --all --purge --yes >/dev/null ||
            die "$1 made no guest new-$i"
    done
}

bench_templates() {
    local round
    templates_mib=$((quick ? 256 : 8192))
    templates_up
    until_ready 60 "the template" templates_botella create gold memory=1G nic.0.network=lan \
        --disk "${templates_mib}M" >/dev/null
    fio --name=fill --filename="$work/guests/vms/gold/disk0.img" --rw=write --bs=1M --direct=1 \
        --size="${templates_mib}M" --end_fsync=1 --output=/dev/null || die "cannot fill the disk"
    templates_botella template gold >/dev/null
    for ((round = 1; round <= rounds; round++)); do
        say "templates: round $round of $rounds"
        templates_timed clone "$round" templates_clone
        templates_timed "create --from" "$round" templates_deploy
        templates_timed "with cloud-init" "$round" templates_seeded
    done
    reap "$templates_daemon"
    volume_down guests "$templates_mount"
    "$BENCH_BUILD/fsck.botella" "$work/guests.img" >"$work/fsck.log" ||
        die "fsck found damage: $(cat "$work/fsck.log")"
    summary templates clone us >"$work/templates.json"
}

show_templates() {
    echo "$templates_count guests from a template with $templates_mib MiB of data"
    jq -r '.[] | [.target, .us / 1e6, .ratio, .ratio_min, .ratio_max] | @tsv' \
        "$work/templates.json" |
        awk -F'\t' 'BEGIN { printf "  %-16s %8s  %s\n", "", "seconds", "ratio to clone" }
            { printf "  %-16s %8.2f  %.2f (%.2f - %.2f)\n", $1, $2, $3, $4, $5 }'
}
