#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What the checksums know of damage outlasts a dead host, a wrong clock and a full pool, and keeps
# the guest's copies on every host.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
need faketime
cluster bottle a b
volume fast a b
nas=$dir/nas mib=$((1 << 20))
mkdir "$nas"

# new_guest NAME [VOLUME]
new_guest() {
    expect 0 "" a create "$1" memory=32M display=none --volume "${2:-fast}" --disk 16M
    disk=$dir/a/${2:-fast}/vms/$1/disk0.img
    scribble "$disk" 0 16384
}

case_wrong_clock() {
    new_guest db
    stop_daemon b
    start_daemon b with_clock +40d
    wait_until shares fast a b
    expect 0 "" b backup run db --to "$nas" --session ahead
    stop_daemon b
    start_daemon b
    wait_until shares fast a b

    # The later checksums must count as the newer ones.
    scribble "$disk" 2048 64
    expect 0 "" a backup run db --to "$nas" --session right
    rot "$dir/fast.lun" "$disk" $((2 * mib))
    expect 1 "64 KiB of damaged guest data" a volume scrub fast --rate 1000

    expect 0 "" a backup accept db
    expect 0 "" a volume scrub fast --rate 1000
    expect 0 "" a delete db --all --yes --purge
}

case_host_dies_in_a_first_backup() {
    new_guest web
    expect 0 "" a backup run web --to "$nas"
    rot "$dir/fast.lun" "$disk" $((15 * mib))
    rm -r "${nas:?}"/*

    expect 0 "" b backup run web --to "$nas" --bwlimit 1M --no-wait
    wait_until compgen -G "$nas/default/web.*/data"
    power_off b

    wait_until a backup run web --to "$nas"
    assert '[.points[].state] == ["damaged"]' a backup ls web --from "$nas"
    wait_until has_alarm a guest.data_changed
    expect 0 "" a delete web --all --yes --purge
    power_on b fast
}

case_full_pool() {
    mkdir pool
    mount -t tmpfs -o size=256M none pool
    ln -s pool/thin.lun thin.lun
    volume thin a --size 512M
    expect 0 "" a volume scrub thin --every 0 --metadata-only
    new_guest thin thin
    cp "$disk" right.img
    expect 0 "" a backup run thin --to "$nas"
    rot "$dir/thin.lun" "$disk" $mib
    mount -o "remount,size=$(df -k --output=used pool | tail -n 1 | xargs)k" pool

    expect 1 "64 KiB of damaged guest data" a volume scrub thin --rate 1000
    wait_until alarm_says a "within 65536 bytes at offset $mib"
    expect 3 "silent data corruption" a backup prune thin --from "$nas" --keep 1

    mount -o remount,size=256M pool
    expect 0 "" a backup repair thin --from "$nas"
    same_file "$disk" right.img
    wait_until no_alarm a guest.data_changed
    expect 0 "" a delete thin --all --yes --purge
}

# has_copies COUNT: of the guest 'kept', after each job and a prune on the host without its volume.
has_copies() {
    local host
    for host in a b; do
        sleep 1 # a snapshot is named after its second
        expect 0 "" $host job run on-$host
    done
    expect 0 "" a backup run kept --to "$nas"
    expect $(($1 > 1 ? 3 : 0)) "" b backup prune kept --from "$nas" --keep 1

    assert "(.points | length) == $1" a backup ls kept --from "$nas"
    assert "map(select(.job)) | length == 2 * $1" a snapshot ls kept
}

case_no_host_prunes() {
    volume own a --size 512M
    expect 0 "" a volume scrub own --every 0 --metadata-only
    new_guest kept own
    for host in a b; do
        wait_until $host show kept
        expect 0 "" $host job create on-$host schedule=manual hosts=$host guests=kept \
            snapshot=disks keep=1
    done
    has_copies 1

    rot "$dir/own.lun" "$disk" $mib
    expect 1 "64 KiB of damaged guest data" a volume scrub own --rate 1000
    wait_until holds .data_changed b show kept
    has_copies 2

    echo '{"cause": "journal", "time_ms": 1}' >a/own/vms/kept/.snapshot-.doubt
    expect 0 "" a backup accept kept
    wait_until holds '.in_doubt and (.data_changed | not)' b show kept
    has_copies 3

    expect 0 "" a accept kept
    wait_until holds '.in_doubt | not' b show kept
    has_copies 1
    expect 0 "" a delete kept --all --yes --purge
}

run_cases
