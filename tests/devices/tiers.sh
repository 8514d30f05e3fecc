# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # common.sh sets dir; the test sets g, the guest's name
# For the tests of guests whose disks are on both volumes.  Host a does the work.
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

get() { "${@:2}" --json | jq -cr "$1"; }
is_stopped() { grep -q '^State:.T' "/proc/${running[a]}/status"; }
is_settled() { ! compgen -G "$dir/b-*/.moves/*.json"; }
listed() {
    get '[.[].snapshot | select(startswith("backup-") | not)] | join(" ")' b snapshot ls "$g"
}

# image N [SNAPSHOT]: the only file of disk N of the guest, as host b sees it.
image() {
    local uuid found
    uuid=$(sed -n 's/^uuid = //p' "$dir"/b-*/vms/"$g"/guest.conf)
    found=$(compgen -G "$dir/b-*/vms/$g/disk$1.img" || :)
    found+=$(compgen -G "$dir/b-*/disks/$uuid/disk$1.img" || :)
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
    wait_until is_stopped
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
    if [[ $1 == host ]]; then kill_host a; else kill_hard a; fi
    kill_hard command
}
# come_back daemon|host
come_back() {
    if [[ $1 == host ]]; then start_host a; else start_daemon a; fi
    wait_until knows_both a
    wait_until knows_both b
    b host release a &>/dev/null || : # it may be quarantined
}

# run_cases: all functions case_*, or those that CASES names, each with a guest of its own.
run_cases() {
    local name
    for name in ${CASES:-$(compgen -A function case_ | cut -c 6-)}; do
        echo "# $name"
        g=${name//_/-}
        "case_$name"
    done
}
