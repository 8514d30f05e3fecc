# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# The cases of ./setup chaos in which two things go wrong at once: a fault in the middle of a recovery, and two hosts that have two volumes and
# stand still on one each.  tests/lab/chaos.sh has the table, and what is used here.

# --- a fault in the middle of a recovery ---------------------------------------------------------------------------------------------

# The guest's host is killed.  $first has fenced it, and its mount.botella stands still there; $left is the other one.
recovery_stands_still() {
    stop_at h2 host.fenced
    stop_at h3 host.fenced
    kill_host h1
    until_true 60 "a recoverer to come there" recoverer_stands_still
    [[ $first == h2 ]] && left=h3 || left=h2
    stop_nowhere "$left"
}
recoverer_stands_still() { for first in h2 h3; do ! stands_still "$first" mount.botella || return 0; done; return 1; }
# Both may have fenced at once; only one is elected.
left_goes_on() { ! stands_still "$left" mount.botella || go_on "$left" mount.botella; }

case_recoverer-kill() {
    recovery_stands_still
    kill_host "$first"
    left_goes_on
    chaos_stood_still 120
    fenced
    new_boot
}
case_recoverer-stop-10() {
    recovery_stands_still
    sleep 1
    left_goes_on
    sleep 9
    go_on "$first" mount.botella
    chaos_stood_still 120
    fenced
    new_boot
}
case_recovery-array-freeze-2() {
    recovery_stands_still
    node_freeze array
    go_on "$first" mount.botella
    sleep 2
    node_thaw array
    left_goes_on
    chaos_stood_still 120
    only_fenced h1
    new_boot
}
case_recovery-split() {
    node_cut h2 lan down
    until_true 30 "h3 to call h2 isolated" state_is h3 h2 isolated
    until_true 30 "h2 to call h3 isolated" state_is h2 h3 isolated
    kill_host h1
    chaos_stood_still 120
    sleep 7
    node_cut h2 lan up
    only_fenced h1
    new_boot
}

# --- two volumes, two winners attempted -----------------------------------------------------------------------------------------------

# Of all volumes that two hosts have this one decides between them: no uuid is lower.
readonly ARBITER_UUID=00000000-0000-4000-8000-000000000001
# on_second FUNCTION ARGUMENT...: what tests/lab/common.sh does, with the second volume and its guest.
on_second() { VOLUME=/vmfs/slow UNIT=1 GUEST=db GUEST_IP='' "$@"; }

arbiter_is_second() {
    [[ $(on "$1" 20 botella status --json | jq -r '[.failover.hosts[].arbiter] | unique | join(" ")') == "$ARBITER_UUID" ]]
}
# All hosts mount it; h2 has its guest.  What is left of the last time is another guest's.
second_up() {
    local host
    for host in h1 h2 h3; do rm -f "$(on_second console $host)" "$(on_second writes_of $host)"; done
    on h1 60 mkfs.botella --force --uuid $ARBITER_UUID --label slow --zone intranet --profile fast "$(array_source 1)" ||
        test_fail "mkfs.botella on the second LUN"
    for host in h1 h2 h3; do on_second mount_volume $host || test_fail "the second volume on $host"; done
    for host in h1 h2 h3; do
        until_true 30 "$host to have both volumes" sees_volumes $host 2
        until_true 30 "$host to know the arbiter" arbiter_is_second $host
    done
    on_second make_guest h2 --volume slow
}
second_down() {
    local host
    on h1 60 botella stop db || test_fail "botella stop db"
    for host in h1 h2 h3; do until_true 90 "$host to have both volumes" sees_volumes $host 2; done
    for host in h1 h2 h3; do
        until_true 30 "the second volume to be unmounted on $host" on $host 60 umount /vmfs/slow      # botellad may just look at its guests
        until_true 30 "its mount.botella on $host to end" second_is_gone $host
    done
    # A host that has left one volume is still a member of the other.
    until_true 30 "h2 to call h1 alive" state_is h2 h1 alive
    until_true 30 "the second volume to be forgotten" on h1 20 botella volume forget slow --yes
}
second_is_gone() { [[ -z $(mount_of "$1" /vmfs/slow) ]]; }

# mount_of HOST VOLUME: the process id of the mount.botella that serves it there.
mount_of() {
    local pid
    for pid in $(pid_of "$1" mount.botella); do
        [[ $({ tr '\0' ' ' <"/proc/$pid/cmdline"; } 2>/dev/null) != *" $2 "* ]] || echo "$pid"
    done
}
misses() { [[ $(on "$1" 20 botella host show "$2" --json | jq -r .network) == silent ]]; }
# slots_taken VOLUME: what the hosts say of fences and recoveries there since the case began.
slots_taken() {
    case_events "select(.event == \"volume.host\" and .volume == \"$1\" and (.what | test(\"^fence|^recovered\"))) | \"\(.which) \(.what)\""
}
slot_was_taken() { [[ -n $(slots_taken "$1") ]]; }
has_lost_second() { grep -qx slow <<<"$(volumes_lost)"; }

# The guest's host and h2 cannot hear each other, and h2 stands still on the arbiter, the guest's host on the other volume: each sees a silent host
# that is late.  h1 may fence h2; nobody may fence h1.
case_two-winners() {
    local of_h1 of_h2 boot stopped_ms
    second_up
    boot=$(on_second boot_id h2)
    chaos_sample_end
    chaos_sample_begin
    node_cut h1 lan down
    until_true 30 "h1 to miss h2" misses h1 h2
    until_true 30 "h2 to miss h1" misses h2 h1
    of_h1=$(mount_of h1 "$VOLUME") of_h2=$(mount_of h2 /vmfs/slow)
    [[ $of_h1 && $of_h2 ]] || test_fail "no mount.botella is found"
    cpus_stop h2                # nothing of its guest reaches anything from here on
    stopped_ms=$(now_ms)
    kill -STOP $of_h1 $of_h2
    sleep 3
    kill -CONT $of_h1
    # Who stands still for its lease is fenced whatever the network says: then this has shown nothing.
    (($(now_ms) - stopped_ms < 6000)) || test_fail "this machine is too slow: h1 was not let go in time"
    chaos_stood_still
    same_boot
    until_true 30 "h1 to fence h2 on the arbiter" slot_was_taken slow
    on_second chaos_stood_still 120
    while (($(now_ms) - stopped_ms < 8000)); do sleep 0.1; done     # longer than any write may take: lab/demo-check.c
    kill -CONT $of_h2
    until_true 60 "h2 to say that it has lost the arbiter" has_lost_second
    [[ $(on_second last_boot) != "$boot" ]] || test_fail "the guest of the second volume has not booted again"
    ! slot_was_taken fast || test_fail "two winners: $(slots_taken fast)"
    until_true 60 "h2 to end its guest" gone h2 guest=db,
    node_cut h1 lan up
    until_true 60 "the hosts to see each other" cluster_is_whole h1 h2 h3
    on_second chaos_judge "$(on_second qemu_host)"
    second_down
}
