#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What a running guest keeps from host to host and from start to start, and what applies at once.
# shellcheck disable=SC2317 # run_cases calls them
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/migration/common.sh"

after_case() {
    a stop g &>/dev/null || :
    wait_until a delete g --yes --purge
    rm -rf "$dir/a/v/vms/g" # with a disk that was removed from it
}

is_idle() { [[ $(probe 'info registers') == *HLT=1* ]]; }
start_probed() { probed_guest a g "$@" && check a start g --on a && wait_until is_idle; }
command_line() { tr '\0' ' ' <"/proc/$(qemu_of "$1" g)/cmdline"; }

# Prints how many hours the guest's hardware clock is ahead of UTC.
hours_ahead() {
    local hour
    wait_until is_idle
    while ((10#$(date +%M%S) > 5950)); do sleep 1; done
    hour=$(probe 'o /b 0x70 4' 'i /b 0x71' | sed -n 's/^port.* = 0x//p')
    echo $(((10#$hour + 24 - $(date -u +%-H)) % 24))
}
set_hours_ahead() {
    hours_ahead >/dev/null
    probe 'o /b 0x70 4' "o /b 0x71 0x$(date -u -d "$1 hours" +%H)"
}
has_offset() { grep -x "rtc.offset = \"\?$1\"\?" "$dir/a/v/vms/g/guest.conf"; }

case_clock() {
    local hours=9 offset=+09:00
    # Only the hour is set, so the date must be the same.
    (($(date -u +%-H) < 14)) || hours=-9 offset=-09:00
    start_probed os=windows-2022
    set_hours_ahead $hours
    wait_until has_offset $offset
    assert '.pending == []' a show g
    check a stop g
    check a start g --on b
    is "$(hours_ahead)" $(((hours + 24) % 24)) "after a start"

    check a migrate g a
    set_hours_ahead 0
    wait_until has_offset +00:00
}

case_clock_unheard() {
    local hours=5 offset=+05:00
    (($(date -u +%-H) < 14)) || hours=-5 offset=-05:00
    start_probed os=windows-2022
    stop_daemon a
    set_hours_ahead $hours
    start_daemon a
    wait_until has_offset $offset

    # This change is not stored yet when the guest leaves.
    wait_until has_channel a b
    set_hours_ahead 0
    wait_until a migrate g b
    wait_until has_offset +00:00
}

case_clock_edited() {
    start_probed os=windows-2022 rtc.offset=+00:00
    check a set g rtc.offset=+09:00
    assert '.pending | map(.key) == ["rtc.offset"]' a show g
    set_hours_ahead 0
    holds_for 3 has_offset +09:00
}

case_level_4_does_not_sleep() {
    start_probed nic.0.network=br0
    is "$(command_line a | grep -oE 'disable_s[34]=1|hpet=off|host_mtu":1500' | wc -l)" 4
    check a migrate g b
}

case_sleep() {
    start_probed hardware=2
    probe 'o /h 0x604 0x2400'
    wait_until holds '.state == "paused" and .paused_by == ["sleep"]' a show g
    check a resume g
    wait_until state_is a g running

    wait_until is_idle
    probe 'o /h 0x604 0x2400'
    wait_until state_is a g paused
    local pid
    pid=$(qemu_of a g)
    check a snapshot create g s --memory
    is "$(qemu_of a g)" "$pid" "its QEMU"
}

case_last_shared_disk() {
    running_guest a g hotplug=yes disk.0.backend=vhost-user boot.order=disk
    check a disk add g 4M --bus scsi
    check a disk remove g 0 --timeout 1
    check a reset g
    wait_until holds '.pending == []' a show g
    check a migrate g b
}

case_paused_twice() {
    running_guest a g boot.order=disk
    check a pause g
    check a migrate g b
    check a migrate g a
    check state_is a g paused a
    check a resume g
}

case_limits_apply_at_once() {
    running_guest a g boot.order=disk nic.0.network=br0 disk.0.backend=file
    check a set g cpu.pin=0 nic.0.limit=1M disk.0.iops=50 shutdown.timeout=1s
    assert '.pending == [] and (.why | not)' a show g
    wait_until grep -xP 'Cpus_allowed_list:\t0' "/proc/$(qemu_of a g)/status"
    check grep 'tbf.*rate 8389Kbit\|tbf.*rate 8388Kbit' <(tc qdisc show)
    check a migrate g b
    check grep -xP 'Cpus_allowed_list:\t0' "/proc/$(qemu_of b g)/status"
}

case_a_refused_key_stays_pending() {
    running_guest a g boot.order=disk
    check a set g cpu.pin=1000-1007 migrate=off
    assert '.pending | map(.key) == ["cpu.pin"]' a show g
    expect 3 "migrate = off" a migrate g b
    check a set g cpu.pin=0
    assert '.pending == [] and (.why | not)' a show g
}

case_stop_cancels() {
    running_guest a g boot.order=disk migrate.bandwidth=1K
    check a migrate g b --no-wait
    wait_until is_connected_relay b
    check a stop g
    check state_is a g stopped
    wait_until has_no_relay
}

case_missing_cpus() {
    stopped_guest a g cpu.pin=1000-1007
    expect 3 "names no CPU" a start g --on a
}

add_bridges br0
cluster lab a b --zone z --profile safe
volume v a b
run_cases
