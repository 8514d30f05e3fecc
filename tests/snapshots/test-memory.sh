#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A Linux guest counts in its memory and on its disks.  Both agree after every way back.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/linux.sh"
source "$srcdir/tests/snapshots/common.sh"

# The counter goes to each disk, and is compared with it before the next round.
# shellcheck disable=SC2016 # the guest expands it
counter='n=0; while :; do for d in /dev/vd?; do
    [ $n = 0 ] || [ "$(dd if=$d bs=512 count=1 iflag=direct | tr -d "\0")" = $n ] ||
    echo $n >>/tmp/bad;
    echo -n $((n + 1)) | dd of=$d bs=512 conv=sync oflag=direct; done;
    n=$((n + 1)); echo $n >/tmp/new; mv /tmp/new /tmp/n; done'

# boot GUEST KEY=VALUE...
boot() {
    [[ -e $dir/initrd ]] || make_linux
    expect 0 "" a create "$@" memory=192M "boot.kernel=$dir/vmlinuz" "boot.initrd=$dir/initrd" \
        "boot.append=console=ttyS0 quiet no_timer_check" --disk 4M --volume here
    [[ -z ${second:-} ]] || expect 0 "" a disk add "$1" 4M --on "$second"
    expect 0 "" a start "$1" --on alpha
    booted a "$1"
    inside a "$1" "echo first >/tmp/mark; (${counter//$'\n'/ }) </dev/null >/dev/null 2>&1 &"
}

is_past() { (($(inside "$1" "$2" "cat /tmp/n") > $3)); }

# counts_on HOST GUEST MARK
counts_on() {
    guest_says "$3" "$1" "$2" "cat /tmp/mark"
    wait_until is_past "$1" "$2" $(($(inside "$1" "$2" "cat /tmp/n || echo 0") + 2))
    is "$(inside "$1" "$2" "cat /tmp/bad")" "" "rounds in which a disk differed from the memory"
}

there_and_back() {
    counts_on a "$1" first
    expect 0 "of memory; it was paused for" b snapshot create "$1" s1 --memory --description "one"
    guest_says second a "$1" "echo second >/tmp/mark; cat /tmp/mark"
    counts_on a "$1" second
    expect 0 "suspended" b suspend "$1"
    is "$(state_of "$1")" suspended "its state"
    expect 0 "" a resume "$1" --on beta
    counts_on b "$1" second
    is "$(listed "$1" '.[].snapshot')" s1 "the snapshots after a resume"
    expect 0 "" a stop "$1"
    expect 0 "running on alpha with the snapshot's memory" b rollback "$1" s1 --yes --on alpha
    counts_on a "$1" first
}

case_default_backend() {
    boot one nic.0.network=lan
    there_and_back one
    echo "# it migrates afterwards, and is saved after a migration"
    expect 0 "" a migrate one beta
    expect 0 "" a snapshot create one s2 --memory
    counts_on b one first
    echo "# the disks alone"
    expect 0 "" a stop one
    expect 0 "" a rollback one s2 --yes --disks-only
    is "$(state_of one)" stopped "its state"
}

case_file_backend() {
    boot two disk.0.backend=file
    there_and_back two
    expect 0 "" a stop two
}

case_two_volumes() {
    second=cold boot three
    there_and_back three
    expect 0 "" a suspend three
    write "$(echo "$dir"/a/cold/disks/*/disk1.img)" 1 1
    expect 3 "disk1.img has changed" a resume three
}

run_cases
