# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # rig.sh sets the shared variables
# Guests without an operating system, which cost little CPU time.  linux.sh has guests with one.

# stopped_guest HOST GUEST [KEY=VALUE | OPTION...]
stopped_guest() {
    [[ $* == *memory=* ]] || set -- "$@" memory=32M
    [[ $* == *--disk* ]] || set -- "$@" --disk 1M
    expect 0 "" on "$1" create "$2" display=none "${@:3}"
}

# running_guest HOST GUEST [KEY=VALUE | OPTION...]
running_guest() {
    stopped_guest "$@" --disk 4M
    expect 0 "" on "$1" start "$2"
    settle_locks
}

# Without corosync a lock moves with the heartbeats, which on a busy machine takes longer than a
# destination waits for its volume.  So every host reads the guests' folders beforehand.
settle_locks() { wait_until read_definitions; }
read_definitions() { cat "$dir"/*/*/vms/*/guest.conf; }

# These take HOST GUEST, and go by that host's own record of its QEMU.
runs_on() { jq -e '.state == "running"' "$dir/$1/run/botella/guests/$2/state.json" &>/dev/null; }
qemu_of() { jq -e '.pid | select(. > 1)' "$dir/$1/run/botella/guests/$2/state.json"; }
qemu_user() { stat -c %u "/proc/$(qemu_of "$@")/status"; }
console_log() { echo "$dir/$1/var/lib/botella/log/$2.console.log"; }

# state_is ASKED GUEST STATE [HOST-NAME]: in the list of the host that is asked.
state_is() {
    holds "any(.name == \"$2\" and .state == \"$3\"${4:+ and .host == \"$4\"})" on "$1" list
}
is_no_guest() { holds "all(.name != \"$2\")" on "$1" list; }
