# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# For the tests of guests whose disks are on both volumes.  Host a does the work.
source "$srcdir/tests/devices/common.sh"

is_settled() { ! compgen -G "$dir/b/*/.moves/*.json"; }
listed() {
    get '[.[].snapshot | select(startswith("backup-") | not)] | join(" ")' b snapshot ls "$g"
}

# image N [SNAPSHOT]: the only file of disk N of the guest, as host b sees it.
image() {
    local uuid found
    uuid=$(sed -n 's/^uuid = //p' "$dir"/b/*/vms/"$g"/guest.conf)
    found=$(compgen -G "$dir/b/*/vms/$g/disk$1.img" || :)
    found+=$(compgen -G "$dir/b/*/disks/$uuid/disk$1.img" || :)
    [[ -f $found ]] || fail "disk $1 of $g is not exactly one file: $found"
    echo "${found%/*}${2:+/.snapshots/$2}/disk$1.img"
}
# parts N: all snapshots that the file of disk N has.
parts() {
    { compgen -G "$(dirname "$(image "$1")")/.snapshots/*/disk$1.img" || :; } |
        awk -F/ '{ print $(NF - 1) }' | sort | xargs
}

# stop_at PLACE COMMAND...: botellad of host a stands still there.
stop_at() {
    echo "$1" >"$dir/a/run/botella/debug-stop"
    a "${@:2}" >"$dir/command.log" 2>&1 &
    running[command]=$!
    wait_until is_halted a
}
# goes_on succeeds|fails
goes_on() {
    local outcome=succeeds
    kill -CONT "${running[a]}"
    wait "${running[command]}" || outcome=fails
    unset "running[command]"
    [[ $1 == "$outcome" ]] || fail "the command $outcome: $(cat "$dir/command.log")"
}
# crash daemon|host
crash() {
    if [[ $1 == host ]]; then power_off a; else kill_hard a; fi
    kill_hard command
}
# come_back daemon|host
come_back() {
    if [[ $1 == host ]]; then power_on a one two; else start_daemon a; fi
    wait_until knows_mounts a 4
    wait_until knows_mounts b 4
    b host release a &>/dev/null || : # it may be quarantined
}

# Each case has a guest of its own.
before_case() { g=${1//_/-}; }
