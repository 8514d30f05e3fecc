#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Dry runs, firewalls, several guests at once, and an evacuation past an unfit host.
source "$(dirname "$0")/../rig/rig.sh"

copying() {
    on "$1" tasks --running --json |
        jq -e --argjson n "$2" '[.tasks[] | select(.call == "guest.migrate" and .progress)] |
            length == $n'
}
is_throttled() {
    on h1 migrate "$1" h2 --dry-run --json | jq -e '.forecast | .bandwidth_source == "limit" and
        .dirty_bytes_per_s > 40e6 and .dirty_bytes_per_s < 100e6 and .throttle_percent > 50'
}
# Loads a flat data segment, then increments a word in each page from 16 to 80 MiB, for ever.
writer_sector() {
    printf '\xfa\x31\xc0\x8e\xd8\x0f\x01\x16\x33\x7c\x0f\x20\xc0\x0c\x01\x0f\x22\xc0\xbb\x08\0'
    printf '\x8e\xdb\x66\xbf\0\0\0\x01\x67\x66\xff\x07\x66\x81\xc7\0\x10\0\0'
    printf '\x66\x81\xff\0\0\0\x05\x72\xec\xeb\xe4'
    printf '\x0f\0\x33\x7c\0\0\0\0\xff\xff\0\0\0\x92\xcf\0' # the GDT, its pointer in entry 0
    head -c 443 /dev/zero
    printf '\x55\xaa'
}
has_no_qemu() { ! compgen -G "$dir/$1/run/botella/guests/*/state.json"; }

ip link add lan type bridge || skip "no bridges"
cluster bottle h1 h2 h3 --zone here
volume here h1 h2 h3
running_guest h1 a memory=160M
running_guest h1 b
running_guest h1 c nic.0.network=lan

echo "a dry run forecasts"
expect 0 "" on h3 migrate a h2 --dry-run --json
result '.possible and (.forecast | .finishes and .total_ms > 0 and .dirty_bytes_per_s >= 0 and
    .memory_bytes > 0 and .memory_bytes <= 160 * 1048576)'
expect 0 "not measurable" on h1 migrate b h2 --dry-run

echo "a guest that writes 64 MiB over and over would be throttled"
expect 0 "" on h1 create writer memory=160M display=none migrate.bandwidth=16M --disk 4M
writer_sector | dd of="$dir/h1/here/vms/writer/disk0.img" conv=notrunc status=none
expect 0 "" on h1 start writer
settle_locks
wait_until is_throttled writer
expect 0 "" on h1 stop writer

echo "it asks the destination"
ip link set lan name other
expect 1 "there is no bridge lan" on h1 migrate c h2 --dry-run
expect 0 "c would stay" on h1 evacuate h1 --dry-run
ip link set other name lan

echo "a firewall is named as the reason, and the next migration works at once"
for verdict in drop reject; do
    block_migration h2 $verdict
    expect 1 "firewall blocks TCP ports 7422-7453" on h1 migrate b h2 --dry-run
    expect 1 "firewall blocks TCP ports 7422-7453" on h1 migrate b h2
    check runs_on h1 b
    unblock_migration
    wait_until has_no_qemu h2
done
expect 0 "" on h1 migrate b h2 --json
result '.pause | length == 5 and all(. >= 0)'
result '((.pause | add) - .downtime_ms | fabs) < 0.01'

echo "several at once, from different hosts; one failure stops no other"
expect 2 "named twice" on h1 bulk-migrate a a
expect 2 "" on h1 bulk-migrate a --parallel 9
expect 1 "" on h1 bulk-migrate a nix b c --to h3 --parallel 3 --json
result '(.moved | map(.guest) | sort) == ["a", "b", "c"] and (.left | map(.guest)) == ["nix"]'
for guest in a b c; do check runs_on h3 $guest; done

echo "an evacuation goes on to the next host"
block_migration h1 reject
expect 0 "" on h2 evacuate h3 --json
result '(.moved | map(.to)) == ["h2", "h2", "h2"]'

echo "without any, it says why"
expect 1 "firewall" on h2 evacuate h2
unblock_migration
wait_until has_no_qemu h1

echo "no more than --parallel run at once, and a cancel ends them all"
for guest in s1 s2 s3; do running_guest h1 $guest migrate.bandwidth=100; done
expect 0 "" on h1 host maintenance h3 off
for command in "bulk-migrate s1 s2 s3" "evacuate h1"; do
    # shellcheck disable=SC2086 # several words
    task=$(on h1 $command --no-wait --json | jq -r .task)
    wait_until copying h1 2
    expect 0 "" on h2 task cancel "$task" --json
    result '.state == "cancelled" and (.result | .moved == [] and (.left | length) == 3)'
    for guest in s1 s2 s3; do check runs_on h1 $guest; done
    wait_until has_no_qemu h3
done

echo "with a migration network, memory does not go to the cluster address"
ip address add 198.51.100.1/24 dev lan
ip link set lan up
block_migration h3 reject
expect 1 "at ${address_of[h3]} port" on h2 migrate b h3 --dry-run
expect 0 "" on h1 network add move --zone here --role migration --subnet 198.51.100.0/24
wait_until on h2 migrate b h3 --dry-run
expect 0 "migrated from h2 to h3" on h2 migrate b h3
