#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# All paths down: the array stalls, or all cables are cut and come back some seconds apart.  A guest
# on a volume of each profile keeps its boot and its records, and no host is fenced.
# BOTELLA_OUTAGES: their lengths in seconds.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
LAB_TEST_NAME=${LAB_TEST_NAME:-o} # it runs beside other lab tests (tests/tiers.mk)
# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

# with PROFILE COMMAND...: for the volume and the guest of that profile.
with() {
    if [[ $1 == fast ]]; then
        "${@:2}"
    else
        VOLUME=/vmfs/safe UNIT=1 GUEST=db GUEST_IP='' "${@:2}"
    fi
}
declare -A host_of=([fast]=h1 [safe]=h2) boot_of lease_of=([fast]=6 [safe]=16)

everywhere() { for host in h1 h2 h3; do event $host "$1"; done; }
sees_both() { [[ $(on "$1" 20 botella volume ls --json | jq length) == 2 ]]; }
has_alarm() { [[ $(on "$1" 30 botella status --json | jq -r '.alarms[]') == *"$2"* ]]; }

# How long after its host's first good heartbeat the guest's CPUs ran again.
resume_ms() {
    jq -rs --arg guest "$GUEST" --arg volume "${VOLUME##*/}" '
        (map(select(.what == "lun_back" and .volume == $volume)) | last.now_ns) as $back |
        (map(select(.event == "guest.cpus" and .guest == $guest)) | last.now_ns) - $back |
        . / 1e6 | round' "$LAB_DIR/$1/var-lib-botella/events.jsonl"
}

stall_begin() { node_freeze array; }
stall_end() { node_thaw array; }
cut_begin() { for host in h1 h2 h3; do node_cut $host san down; done; }
# Longer apart than it takes the fast profile to declare a host dead.
cut_end() {
    node_cut h3 san up
    sleep 10
    node_cut h2 san up
    node_cut h1 san up
}

outage() { # KIND SECONDS
    local profile host end=$((SECONDS + $2)) back_s
    test_say "$1 for $2 s"
    "$1_begin"
    for profile in fast safe; do
        (($2 > lease_of[$profile] + 2)) || continue
        until_true 40 "an alarm" has_alarm "${host_of[$profile]}" "$profile has been suspended"
    done
    if (($2 >= 60)); then
        refused 32 "is suspended" on h3 20 umount "$VOLUME"
        refused 3 . on h1 60 botella resume "$GUEST"
    fi
    sleep $((end > SECONDS ? end - SECONDS : 0))
    "$1_end"
    back_s=$SECONDS
    for profile in fast safe; do
        host=${host_of[$profile]}
        with $profile goes_on "$host" 60
        [[ $(with $profile boot_id "$host") == "${boot_of[$profile]}" ]] ||
            test_fail "the guest on $profile has booted again"
        (($2 <= lease_of[$profile])) ||
            echo "   $profile: running $(with $profile resume_ms "$host") ms after the first" \
                "heartbeat, 20 more records $((SECONDS - back_s)) s after the LUN was back"
    done
    [[ -z $(everywhere 'select(.event == "volume.lost" or .state == "dead")') ]] ||
        test_fail "a host has lost its volume"
    [[ -z $(everywhere 'select(tostring | test("io-error|I/O error"))') ]] ||
        test_fail "a guest had an I/O error"
}

test_say "three hosts, a volume and a guest for each profile"
lab up --hosts 3 --array lio --luns 2 --size 2G
make_volume h1 h2 h3
on h1 60 mkfs.botella --label safe --zone intranet "$(array_source 1)" || test_fail "mkfs.botella"
for host in h1 h2 h3; do
    with safe mount_volume $host || test_fail "mount on $host"
    until_true 20 "botellad on $host to see both volumes" sees_both $host
done
for profile in fast safe; do
    with $profile make_guest "${host_of[$profile]}" --volume $profile
    boot_of[$profile]=$(with $profile boot_id "${host_of[$profile]}")
done

for seconds in ${BOTELLA_OUTAGES:-10 60 600}; do
    outage stall "$seconds"
    outage cut "$seconds"
done

for profile in fast safe; do
    with $profile judge "${host_of[$profile]}"
done
echo "nothing was lost"
