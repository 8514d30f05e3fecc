#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Rare faults of a host: each raises its alarm, which ends with the repair.
source "$(dirname "$0")/../rig/rig.sh"
need socat setpriv
cluster lab a --zone inner
volume fast a
state=$dir/a/var/lib/botella
run=$dir/a/run/botella

restart() {
    stop_daemon "$1"
    start_daemon "$1"
}

# occupy PORT: another program listens there, on the address of host a.
occupy() {
    spawn squatter a socat "TCP-LISTEN:$1,bind=${address_of[a]},reuseaddr,fork" /dev/null
    wait_until socat /dev/null "TCP:${address_of[a]}:$1"
}

case_missing_cluster_key() {
    mv "$dir/a/etc/botella/cluster.key" "$dir"
    restart a
    check has_alarm a host.no_ping

    mv "$dir/cluster.key" "$dir/a/etc/botella"
    restart a
    check no_alarm a host.no_ping
}

case_blocked_socket() {
    stop_daemon a
    rm -f "$run/users.sock"
    mkdir "$run/users.sock"
    start_daemon a
    check has_alarm a host.users_socket

    rmdir "$run/users.sock"
    restart a
    check no_alarm a host.users_socket
}

# QEMU cannot use a run directory with a comma.  The other parts must cope without that for guests.
case_failed_part() {
    root_of[odd]=$dir/o,dd
    cluster fourth odd
    check has_alarm odd host.part_failed
    check alarm_says odd "guests does not start"
    check no_alarm a host.part_failed
    stop_daemon odd
}

case_taken_port() {
    stop_daemon a
    occupy "$port"
    start_daemon a
    wait_until has_alarm a host.port_taken

    kill_hard squatter
    wait_until no_alarm a host.port_taken
}

case_taken_site_port() {
    occupy $((port - 1))
    a site invite far --volume fast &>/dev/null || :
    wait_until has_alarm a site.no_listener

    kill_hard squatter
    wait_until no_alarm a site.no_listener
    expect 0 "" a site unpair far --yes
}

case_unwritable_corosync_conf() {
    check no_alarm a corosync.unmanaged
    mv "$dir/a/etc/corosync" "$dir"
    : >"$dir/a/etc/corosync"
    restart a
    wait_until has_alarm a corosync.unmanaged

    rm "$dir/a/etc/corosync"
    wait_until no_alarm a corosync.unmanaged
    same_file "$dir"/{.,a/etc}/corosync/corosync.conf
    mv "$dir/corosync/authkey" "$dir/a/etc/corosync"
}

case_unreadable_files() {
    cluster other b
    stop_daemon b
    echo '{' | tee "$dir/b/var/lib/botella/"{settings,jobs}.json >/dev/null
    start_daemon b
    check has_alarm b settings.unreadable
    check has_alarm b job.unreadable
    is "$(cat "$dir/b/var/lib/botella/"{settings,jobs}.json.unreadable | tr -d '\n')" '{{' "kept"

    expect 0 "" b grant add auditors viewer --cluster
    expect 0 "" b job create nightly "schedule=daily 02:00" all=yes "to=$dir/backups"
    wait_until no_alarm b settings.unreadable
    wait_until no_alarm b job.unreadable
    stop_daemon b
}

case_unwritable_jobs() {
    rm -f "$state/jobs.json"
    mkdir "$state/jobs.json"
    expect 1 "cannot be stored" a job create nightly "schedule=daily 02:00" all=yes "to=$dir/points"
    wait_until has_alarm a job.unwritable

    rmdir "$state/jobs.json"
    wait_until no_alarm a job.unwritable
    check grep nightly "$state/jobs.json"
    expect 0 "" a job delete nightly --yes
}

case_refused_network_lease() {
    unmount_volume a fast
    mount_lun a fast setpriv --bounding-set -net_admin
    wait_until has_alarm a net_lease.failed

    unmount_volume a fast
    mount_volume a fast
    wait_until no_alarm a net_lease.failed
}

case_no_network_lease() {
    stop_daemon a
    start_daemon a setpriv --bounding-set -net_admin
    wait_until alarm_says a "not permitted"
    check has_alarm a net_lease.off

    restart a
    wait_until no_alarm a net_lease.off
}

case_disarmed_failover() {
    expect 0 "" a failover disarm
    wait_until has_alarm a failover.disarmed
    restart a
    assert '.armed == false' a failover status
    expect 0 "" a failover arm
    restart a
    assert '.armed' a failover status
    wait_until no_alarm a failover.disarmed
}

case_unwritable_history() {
    local file=$state/history.db
    stop_daemon a
    mv "$file" "$dir/history.aside"
    mkdir "$file"
    start_daemon a
    wait_until has_alarm a history.unwritable

    rmdir "$file"
    wait_until no_alarm a history.unwritable
}

# An upgrade from the first release leaves a host without a limit.
case_overcommitted_memory() {
    local guest half_mib
    half_mib=$(awk '$1 == "MemTotal:" { print int($2 / 2048) }' /proc/meminfo)
    echo unset >"$state/guest-memory"
    restart a
    wait_until is_ready a 1
    running_guest a big1 "memory=${half_mib}M"
    check no_alarm a host.overcommitted
    running_guest a big2 "memory=${half_mib}M"
    wait_until has_alarm a host.overcommitted

    expect 0 "" a host capacity a auto
    wait_until no_alarm a host.overcommitted
    for guest in big1 big2; do expect 0 "" a stop $guest; done
}

case_too_many_guests() {
    volume crowd
    mount_lun a crowd
    mkdir -p "$dir/a/crowd/vms"
    (cd "$dir/a/crowd/vms" && mkdir g{1..4097})
    wait_until has_alarm a volume.too_many_guests

    rmdir "$dir/a/crowd/vms/g1"
    wait_until no_alarm a volume.too_many_guests
    unmount_volume a crowd
}

# The job was created while its target belonged to the guest's zone.
case_unfit_target() {
    mkdir "$dir/nas"
    stopped_guest a payroll --volume fast
    expect 0 "" a target add nas "$dir/nas" --key-file "$(secret_file key first-passphrase)"
    expect 0 "" a job create payroll "schedule=daily 02:00" guests=payroll to=nas
    via=a add_host c --zone dmz
    check no_alarm a job.target_unfit
    expect 0 "" a target set nas --zone dmz --force
    wait_until has_alarm a job.target_unfit
    check alarm_says a "host c holds target nas"

    expect 0 "" a target set nas --zone inner --key-file "$(secret_file key other-passphrase)"
    wait_until no_alarm a job.target_unfit
}

case_standby() {
    local latch=$dir/spare/var/lib/botella/serving
    cluster third spare --zone inner,dmz --standby
    volume outer spare --zone dmz
    stopped_guest spare www
    mkdir "$latch"
    expect 0 "" on spare start www --on spare
    wait_until has_alarm spare standby.unwritable
    rmdir "$latch"
    wait_until no_alarm spare standby.unwritable
    is "$(<"$latch")" dmz "the latch"

    stop_daemon spare
    echo inner >"$latch"
    start_daemon spare
    wait_until has_alarm spare standby.mixed
    expect 0 "" on spare stop www
    wait_until no_alarm spare standby.mixed
}

# The later ones make other clusters, add a zone, or leave the inventory busy.
run_cases missing_cluster_key blocked_socket taken_port taken_site_port \
    unwritable_corosync_conf unwritable_jobs refused_network_lease no_network_lease \
    disarmed_failover unwritable_history overcommitted_memory unfit_target unreadable_files \
    failed_part standby too_many_guests
