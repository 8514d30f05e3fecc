#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The pool below a thin LUN of LIO fills up under a running guest.  LIO does not say so: it fails
# writes to new blocks with a generic error, while heartbeats go on.  The first host waits and
# resumes.  The second has a limit, so it gives the volume up, and the guest runs elsewhere.  Last,
# an administrator ends a wait.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/common.sh"
test_requires
pool=$(mktemp -d -p /var/tmp)
ended() {
    local status=$?
    umount -l "$pool" || :
    rmdir "$pool" || :
    (exit "$status") && test_ended
    test_ended
}
trap ended EXIT
trap 'exit 1' INT TERM

CAUSE='LIO reports a full pool'

# thin_twins: overwriting a journal needs space, as on an array that never writes in place.
thin_twins() {
    local mib
    for mib in {9..600}; do
        if cmp -s -n 4 -i $(((mib << 20) + 64)):0 "$pool/lun" <(echo VMjt); then
            fallocate -p -o $(((mib << 20) + 4096)) -l $(((4 << 20) - 4096)) "$pool/lun"
        fi
    done
}
# fill_pool HOST: that host has a file to change afterwards.
fill_pool() {
    on "$1" 30 sh -c "touch $VOLUME/$1 && sync $VOLUME/$1" || test_fail "a file on $1"
    touch "$LAB_DIR/full"
    thin_twins
    cat /dev/zero >"$pool/filler" 2>/dev/null || :
}
free_pool() { rm "$pool/filler" "$LAB_DIR/full"; }
# holds HOST FILTER VERB...
holds() { on "$1" 30 botella "${@:3}" --json | jq -e "$2" >/dev/null; }
has_alarm() { holds "$1" "any(.alarms[]; test(\"$2\"))" status; }
has_no_alarm() { holds "$1" "all(.alarms[]; test(\"$2\") | not)" status; }
shows() { [[ $(on "$1" 30 botella volume ls) == *" $2 "* ]]; }
# change HOST: commits while the pool is full, so that its journal comes to a new block.
change() {
    on "$1" 200 sh -c "while touch $VOLUME/$1 && sync $VOLUME/$1; do
        [ -e $LAB_DIR/full ] || exit 0; done; exit 1"
}

test_say "two hosts, and a LUN that is larger than its pool"
lab up --hosts 2 --array uml --size 2G
mount -t tmpfs -o size=160M tmpfs "$pool"
truncate -s 2G "$pool/lun"
lab array off
ln -sf "$pool/lun" "$LAB_DATA/lun0.img"
lab array on
make_volume h1
mount_options=,suspend=2s mount_volume h2 || test_fail "mount on h2"
until_true 20 "botellad on h2 to see the volume" volume_seen h2
make_guest h1
boot=$(boot_id h1)

test_say "the pool fills up: the guest pauses, and an alarm says why"
fill_pool h1
until_true 60 "the guest to be shown as paused" holds h2 '.state == "paused"' show "$GUEST"
until_true 30 "an alarm with the cause" has_alarm h2 "$CAUSE"

test_say "the journal cannot be written: the volume is suspended"
change h1 &
changer=$!
until_true 60 "the suspension" shows h1 SUSPENDED
until_true 30 "its alarm" has_alarm h1 "suspended for .*$CAUSE"
until_true 30 "the cluster's view" holds h1 'any(.cluster_volumes[].suspended_on[]?; . == "h1")' \
    status
refused 32 "is suspended" on h1 20 umount "$VOLUME"

test_say "there is room again: all goes on by itself"
free_pool
wait "$changer" || test_fail "the change that waited has failed"
lives_on h1 "$boot"
until_true 30 "the volume to be shown as mounted" shows h1 mounted
until_true 30 "the alarms to end" has_no_alarm h1 "suspended|is paused"
! has_lost h1 0 || test_fail "h1 has lost the volume"
on h1 90 botella volume restart fast || test_fail "botella volume restart"
lives_on h1 "$boot"
on h1 120 botella migrate "$GUEST" h2 || test_fail "botella migrate"
lives_on h2 "$boot"

test_say "it fills up for longer than h2 waits: h2 gives the volume up"
fill_pool h2
! change h2 || test_fail "a change that cannot be written was reported as done"
until_true 30 "the loss to be shown" shows h2 LOST
until_true 30 "an alarm with the cause" has_alarm h2 "has lost volume .*$CAUSE"
until_true 30 "the guest to end on h2" gone h2 qemu-system
until_true 30 "the guest to be reported as stopped" \
    has_event h2 'select(.event == "guest.state" and .state == "stopped") | .text'
! holds h1 '.state == "running"' show "$GUEST" || test_fail "the guest is shown as running"
last=$(last_record h2)
free_pool
comes_back_on h1 "$boot" "$last"
remount h2

test_say "umount -f ends a wait that has no limit"
boot=$(boot_id h1)
fill_pool h1
change h1 &
changer=$!
until_true 60 "the suspension" shows h1 SUSPENDED
on h1 30 umount -f -l "$VOLUME" || test_fail "umount -f"
! wait "$changer" || test_fail "a change that was discarded was reported as done"
until_true 30 "the guest to end on h1" gone h1 qemu-system
until_true 30 "mount.botella on h1 to end" gone h1 mount.botella
last=$(last_record h1)
free_pool
comes_back_on h2 "$boot" "$last"
mount_volume h1 || test_fail "mount on h1"

judge h2
echo "nothing was lost"
