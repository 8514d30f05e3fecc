#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs guest operations on two hosts with a traced file LUN; prints one line of count.py for each.
#
#   builddir        the build to measure
#   TRIPS_STEPS     some of: start snapshot pause pause_writing failover_8 failover_1 (default: all)
#                   and, only on request, open_disk
#   TRIPS_ROUNDS    repetitions of all but the failovers (3)
#   TRIPS_DELAY_MS  added to each command, so that parallel commands overlap in the log (10)
#   TRIPS_KEEP      a folder that gets the commands of each operation
#   TRIPS_WITHOUT   a volume feature to leave out, such as metadata-mirror
source "$(dirname "$0")/../rig/rig.sh"
need python3 socat
rounds=${TRIPS_ROUNDS:-3}
host=h1 other=h2 # the guests run on $host

mount_options="debug-filter=delay:${TRIPS_DELAY_MS:-10}:any;trace:$dir/trace"
swap_hosts() { read -r host other <<<"$other $host"; }

# The log's clock, without the lag of a new process.
boot_ns=$(python3 -Sc 'from time import *; print(time_ns() - clock_gettime_ns(CLOCK_BOOTTIME))')
now_ns() { echo $((${EPOCHREALTIME//[.,]/} * 1000 - boot_ns)); }

# window NAME BEGIN_NS END_NS HOSTS
window() { echo "$*" >>"$dir/windows"; }

commit() {
    socat -t 60 - "UNIX:$dir/$host/run/botella/volume-here.sock" \
        <<<'{"id":1,"call":"volume.sync"}' | jq -se 'any(.id == 1 and has("result"))'
}

# Lets the work that the previous command has left in the background end.  The longest is taking
# the locks of free inodes in advance.
quiet_down() {
    local before=-1 caws tries=100
    while caws=$(grep -c ' caw ' "$dir/trace") && ((caws != before && tries-- > 0)); do
        before=$caws
        sleep 0.3
    done
}

# Also commits that work, which a timer would do in the middle of the next operation.
settle() {
    quiet_down
    wait_until commit >&2
    now_ns
}

# command_window NAME ARGUMENT...: a whole command on $host.
command_window() {
    local begin
    begin=$(settle)
    expect 0 "" on "$host" "${@:2}"
    window "$1" "$begin" "$(now_ns)" "$host"
}

# last_event SINCE_NS COUNT FILTER: sets $event_ns to when $host had so many such events.
last_event() {
    event_ns=$(jq -es "map(select(.now_ns > $1 and $3).now_ns)[$2 - 1]" \
        "$dir/$host/var/lib/botella/events.jsonl")
}

# define GUEST [BACKEND]: vhost-user is what a new guest gets with KVM.
define() {
    expect 0 "" on "$host" create "$1" memory=32M display=none --disk 4M \
        "disk.0.backend=${2:-vhost-user}"
}

# As in a cluster that has run for a while: the other host has seen the guests, and the locks that
# defining them took are free.
share() { expect 0 "" on "$other" list --refresh; }

step_start() {
    local round
    for ((round = 0; round < rounds; round++)); do
        command_window stop stop g1
        command_window start start g1
    done
}

# The user of a zone opens the running guest's disk, as its QEMU does.
step_open_disk() {
    local disk=$dir/$host/here/vms/g1/disk0.img round begin
    chmod o+rX "${disk%/*}" "$disk"
    for ((round = 0; round < rounds; round++)); do
        share
        begin=$(settle)
        setpriv --reuid 2100000007 --clear-groups head -c 512 "$disk" >/dev/null
        window open_disk "$begin" "$(now_ns)" "$host"
    done
}

# The other botellad would read this one guest every two seconds, and so take its locks away
# between most rounds.  The first round has to get them back.
step_snapshot() {
    local round
    stop_daemon "$other"
    for ((round = 0; round < rounds; round++)); do
        command_window snapshot snapshot create g1 "s$round"
    done
    start_daemon "$other"
    wait_until is_ready "$other" 2
    wait_until is_ready "$host" 2
}

# pauses NAME GUEST: an even number of migrations, so that the guest ends where it was.
pauses() {
    local round begin downtime_ns
    for ((round = 0; round < rounds + rounds % 2; round++)); do
        begin=$(settle)
        expect 0 "" on "$host" migrate "$2" "$other" --json
        downtime_ns=$(jq -e '.downtime_ms * 1e6 | floor' "$dir/last.out")
        wait_until test ! -e "$dir/$host/run/botella/guests/$2/state.json"
        swap_hosts
        wait_until last_event "$begin" 1 '.event == "migrate.arrived"'
        window "$1" $((event_ns - downtime_ns)) "$event_ns" h1,h2
    done
}

# The hosts' periodic reads of the guest fall into about every second pause.
step_pause() {
    local rounds=$((3 * rounds))
    pauses pause g1
}

has_written() { cmp -s -n 16 -i 0:4096 "$1" "$1"; }

# Its boot sector copies itself to the disk's second 4 KiB at every other timer tick:
# sti; hlt; hlt; mov ax,0x308; mov cx,9; mov dx,0x80; mov bx,0x7c00; int 0x13; jmp 0
step_pause_writing() {
    local disks
    define writer file
    disks=("$dir/$host"/here/vms/writer/*.img)
    {
        printf '\xfb\xf4\xf4\xb8\x08\x03\xb9\x09\x00\xba\x80\x00\xbb\x00\x7c\xcd\x13\xeb\xed'
        printf '%491s\x55\xaa' ''
    } 1<>"${disks[0]}"
    expect 0 "" on "$host" start writer
    wait_until has_written "${disks[0]}"
    share
    pauses pause_writing writer
    expect 0 "" on "$host" stop writer
}

is_planned() {
    on "$host" failover plan --json |
        jq -e --arg to "$other" "[.. | objects | select(.to == \$to)] | length == $1"
}

revive_other() {
    [[ -z ${running[$other]:-} ]] || return 0
    start_daemon "$other"
    mount_volume "$other" here
    wait_until is_ready "$other" 2
    wait_until is_ready "$host" 2
}

# failover COUNT: from the fence until the CPUs of the last guest run.
failover() {
    local begin
    share
    wait_until is_planned "$1"
    quiet_down # without a commit, whose replay would be counted
    begin=$(now_ns)
    power_off "$host"
    swap_hosts
    wait_until last_event "$begin" "$1" '.event == "guest.state" and .state == "running"'
    begin=$(on "$host" failover history --json | jq -e 'map(.times.fence_begin) | max')
    window "failover_$1" "$begin" "$event_ns" "$host"
}

step_failover_8() {
    local guest
    for guest in g{2..8}; do
        define "$guest"
        expect 0 "" on "$host" start "$guest"
    done
    failover 8
}

step_failover_1() {
    local guest
    for guest in g{2..8}; do
        ! runs_on "$host" "$guest" || expect 0 "" on "$host" stop "$guest"
    done
    failover 1
}

{
    cluster bottle h1 h2 --zone here
    volume here h1 h2 --slots 16 ${TRIPS_WITHOUT:+--disable "$TRIPS_WITHOUT"}
    define g1
    # Both hosts read a guest when its migration begins.  The copy must outlast those reads.
    expect 0 "" on "$host" set g1 migrate.bandwidth=1M
    expect 0 "" on "$host" start g1
    share
    for step in ${TRIPS_STEPS:-start snapshot pause pause_writing failover_8 failover_1}; do
        revive_other
        "step_$step"
    done
} >&2
python3 -S "$srcdir/tests/trips/count.py" "$dir/trace" ${TRIPS_KEEP:+--keep "$TRIPS_KEEP"} \
    <"$dir/windows"
