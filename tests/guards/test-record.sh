#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A volume's record tells a host that it is out of date, so the record must be true, and be read in
# time (S10 in docs/design.md).
source "$(dirname "$0")/../rig/rig.sh"

with_bad_disk() { BAD_DISK=$dir/a LD_PRELOAD=$builddir/tests/daemon/bad-disk.so exec "$@"; }
at_end() { rm -f "$dir/a/stall"; }

launcher_of[a]=with_bad_disk
cluster lab a b --profile fast
volume fast a b
stopped_guest a web
record=a/fast/.cluster/record.json

# recorded SECTION: prints the changes of it that the volume names.
recorded() { jq -c ".changes | with_entries(select(.key | startswith(\"$1\")))" $record; }
new_job() { a job create "$1" schedule=manual guests=web "to=$dir/$1" keep=1; }
has_points() { is "$(find "$1" -name manifest.json | wc -l)" "$2" "restore points"; }
is_alone() { ! has_channel a b; }
reunite() {
    start_daemon "$1"
    wait_until shares fast a b
}

# A healthy cluster does not poll the record, so the job itself has to look.
case_read_before_pruning() {
    stop_daemon b
    mkdir nightly
    check new_job nightly
    check a job run nightly

    jq '.changes["jobs/nightly/b"] = 1' $record >edited
    cp edited $record
    expect 0 "nothing was pruned" a job run nightly
    has_points nightly 2
    check a cluster accept --yes
    reunite b
}

case_recorded_before_answer() {
    stop_daemon b
    wait_until is_alone
    for name in first second third; do
        check new_job $name
        check grep "jobs/$name/a" $record
    done
    reunite b
}

# waits_for_disk SECTION COMMAND...: the command adds an entry that is called "late".
waits_for_disk() {
    local before
    before=$(recorded "$1s")
    touch a/stall
    "${@:2}" &
    running[change]=$!
    wait_until holds "any(.$1s[]; .$1 == \"late\")" a "$1" ls
    sleep 3 # a round begins every second
    is "$(recorded "$1s")" "$before" "the record while the change is not stored"

    rm a/stall
    wait "${running[change]}"
    unset "running[change]"
    wait_until has_changed "$1s" "$before"
}
has_changed() { [[ $(recorded "$1") != "$2" ]]; }

case_stored_before_recorded() {
    stop_daemon b # it would store the change, and rightly record it
    waits_for_disk job new_job late
    waits_for_disk target a target add late "$dir/late"
    reunite b
}

case_missed_key() {
    mkdir nas
    check a target add nas "$dir/nas"
    wait_until grep "$dir/nas" b/var/lib/botella/settings.json
    stop_daemon b
    wait_until is_alone
    check a target set nas --key-file "$(secret_file key passphrase-of-nas)"
    stop_daemon a

    start_daemon b
    wait_until state_is b web stopped
    wait_until has_alarm b settings.behind
    expect 3 "has missed a change of the targets" b backup run web --to nas
    has_points nas 0
    reunite a
}

case_unsigned() {
    stop_daemon b
    stop_daemon a
    sed -i "s/${address_of[a]}/127.0.86.99/; s/generation = /&9/" $record
    start_daemon b
    wait_until grep -F "${address_of[a]}" $record
    check grep -F "${address_of[a]}" b/etc/botella/cluster.conf
    reunite a
}

# Guests wait for the record, though only for a minute.
case_unreadable() {
    local began=$SECONDS
    stop_daemon b
    stop_daemon a
    echo "start = auto" >>a/fast/vms/web/guest.conf
    rm -r a/fast/.cluster
    touch a/fast/.cluster
    unmount_volume a fast
    power_off a
    power_on a fast
    wait_until has_alarm a volume.record_failed
    ! runs_on a web || ((SECONDS - began >= 60)) || fail "web has not waited for the record"

    rm a/fast/.cluster
    wait_until no_alarm a volume.record_failed
    wait_until runs_on a web
    check a stop web
    reunite b
}

# Host c has mounted the volume by the cluster's setting, and then hears of its removal.
case_removed_while_mounted() {
    add_host c
    truncate -s 256M kept.lun
    expect 0 "" a volume create kept "$dir/kept.lun" --no-probe --watchdog off --profile fast
    wait_until mountpoint c/vmfs/kept

    check a host remove c --yes
    wait_until has_alarm c host.removed
    wait_until has_no_mounts c
    stop_daemon c
}
has_no_mounts() { [[ -z $(mounts_below "$dir/$1") ]]; }

# It leaves host b removed, and host a stopped.
case_removed() {
    truncate -s 256M shared.lun
    expect 0 "" a volume create shared "$dir/shared.lun" --no-probe --watchdog off --profile fast
    shut_down b
    wait_until a host remove b --yes
    wait_until grep -F removed. a/vmfs/shared/.cluster/record.json
    stop_daemon a

    : >b.log
    power_on b
    wait_until has_alarm b host.removed
    expect 1 "" grep volume.mounted b.log

    mount_lun b fast
    wait_until state_is b web stopped
    expect 3 "removed" b start web
}

run_cases read_before_pruning recorded_before_answer stored_before_recorded missed_key unsigned \
    unreadable removed_while_mounted removed
