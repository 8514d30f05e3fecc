#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The faults of a cluster, one after the other, while a guest writes: each by name, all, or at random.  docs/reference/faults.md has the table.
#
# Every case injects its fault, waits for what must happen, heals, and waits until all hosts see each other and the volume again and
# the guest writes.  After each the judge (lab/demo-check) looks at what is there from outside: nothing that was printed is lost,
# nothing doubled, never two writers.

chaos_usage() {
    cat <<'HELP'
Usage: sudo ./setup chaos [--minutes M] [--seed S] [--case NAME]... [--all] [--list] [--transport WAY]
Breaks a cluster on this machine in all the ways that docs/reference/faults.md has a line for, while a guest writes.

  --minutes M     at random; none begins when M minutes (5) are over
  --seed S        the same cases in the same order as another run with it; else one is drawn and told
  --case NAME     this one (may be given more than once)
  --all           each one once
  --for SECONDS   with --case or --all: begin no case later than that
  --list          their names, and what must happen
  --transport WAY the storage faults instead, without guests, on hosts that reach the LUN by iscsi, multipath or nvme
It prints one line a case: what was done, what must happen, the guest's downtime and the other hosts' longest pause; then
"chaos: ok", or "chaos: FAILED" with the case, at which it ends.  The cluster is taken away in any event.
HELP
}

. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
. "$(dirname "${BASH_SOURCE[0]}")/chaos-combined.sh"
. "$(dirname "${BASH_SOURCE[0]}")/chaos-writers.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../told.sh"
told_dir=$LAB_DIR

# NAME | what is done | what must happen
chaos_table() {
    cat <<'TABLE'
botellad-kill|kill -9 of botellad on the guest's host|the guest goes on; a new botellad finds it
botellad-stop-1|SIGSTOP of botellad there for 1 s|the guest goes on, nobody is fenced
botellad-stop-10|SIGSTOP of botellad there for 10 s|the guest goes on; the host is called isolated, nobody is fenced
botellad-stop-60|SIGSTOP of botellad there for 60 s|the guest goes on; the host is called isolated, nobody is fenced
corosync-kill|kill -9 of corosync on the guest's host|the guest goes on, nobody is fenced
corosync-kill-all|kill -9 of corosync everywhere|the guest goes on, nobody is fenced
corosync-stop-1|SIGSTOP of corosync there for 1 s|the guest goes on, nobody is fenced
corosync-stop-10|SIGSTOP of corosync there for 10 s|the guest goes on, nobody is fenced
corosync-stop-60|SIGSTOP of corosync there for 60 s|the guest goes on, nobody is fenced
mount-kill|kill -9 of mount.botella on the guest's host|the guest stalls for a moment and goes on with the next one; nobody is fenced
mount-end|kill -9 of mount.botella there and of its supervisor|the guest is ended, that is said; it comes back with the volume, by itself
keeper-kill|kill -9 of the supervisor of mount.botella there|the guest goes on, nobody is fenced
keeper-stop-1|SIGSTOP of that supervisor for 1 s|the guest goes on, nobody is fenced
keeper-stop-10|SIGSTOP of that supervisor for 10 s|the guest goes on, nobody is fenced
keeper-stop-60|SIGSTOP of that supervisor for 60 s|the guest goes on, nobody is fenced
mount-stop-1|SIGSTOP of mount.botella there for 1 s|the guest stalls and goes on
mount-stop-10|SIGSTOP of mount.botella there for 10 s, longer than the lease|the guest is ended; it comes back, here or elsewhere
mount-stop-60|SIGSTOP of mount.botella there for 60 s|the guest is ended; it comes back, here or elsewhere
host-freeze-1|all of the guest's host is frozen for 1 s|the guest goes on; or, as `fast` suspects after 1 s, it boots elsewhere
host-freeze-10|all of it is frozen for 10 s|fenced; the guest boots elsewhere; what thaws writes nothing, and rejoins
host-freeze-60|all of it is frozen for 60 s|fenced; the guest boots elsewhere; what thaws writes nothing, and rejoins
host-kill|everything on the guest's host is killed|fenced; the guest boots elsewhere
cut-lan|its network is cut for 10 s|the host is called isolated; the guest goes on, nobody is fenced
cut-san|its path to the array is cut for 20 s|fenced; the guest boots elsewhere; the host is told so and stops its copy
cut-both|both are cut for 20 s|fenced; the guest boots elsewhere; the host pauses its copy, stops it when it is back, and rejoins
split-2-1|the guest's host and the two others cannot hear each other for 10 s|nobody is fenced, as all have heartbeats on the LUN; the guest goes on
two-cut|of two hosts, the third being off, each cannot hear the other for 10 s|nobody is fenced; the guest goes on
array-freeze-3|the array is frozen for 3 s|the guest stalls and goes on; nobody is fenced
array-restart|the array is switched off and on again|nobody is fenced by another; the guest boots again if it had unflushed writes
array-restart-aptpl|the same with an array that keeps registrations (APTPL)|nobody is fenced; the guest boots again if it had unflushed writes
san-all-3|all hosts lose the LUN for 3 s, shorter than the lease|the guest stalls and goes on; nobody is fenced or loses its lease
san-all-10|all hosts lose the LUN for 10 s, longer than the lease|the guest is paused and resumes; nobody is fenced or loses the volume
full|the volume is full when the guest's host is killed|fenced, recovered; the guest boots elsewhere, and goes on when there is room
saturated|all hosts write as fast as they can for 15 s|no lease is lost; the guest goes on
recoverer-kill|the guest's host is killed, and so is who recovers it, once it has fenced it|the third host recovers both; the guest boots there
recoverer-stop-10|the same, but its mount.botella is stopped there for 10 s|the third host recovers both; the guest boots once
recovery-array-freeze-2|the guest's host is killed; once it is fenced the array is frozen for 2 s|nobody else is fenced; the guest boots elsewhere
recovery-split|the guest's host is killed while the two others cannot hear each other|nobody else is fenced; the guest boots once
two-winners|two volumes, a cut network; each of two hosts stalls on one|one is fenced, where the arbiter says; each guest runs once
TABLE
}
chaos_names() { chaos_table | cut -d '|' -f 1; }
chaos_row() { chaos_table | awk -F '|' -v name="$1" '$1 == name'; }

# --- what is seen ----------------------------------------------------------------------------------------------------------------

now_ms() { echo $(($("$LAB_BUILD/lab/demo-check" --now) / 1000000)); }
qemu_host() {
    local host
    for host in $(lab_hosts); do
        [[ -z $(lab_guests "$host" "$GUEST") ]] || { echo "$host"; return; }
    done
}
writes_on() { (($(last_of_all) >= $1 + 20)); }
# When it prints more than it has until now, it goes on.
chaos_stood_still() { until_true "${1:-90}" "the guest to go on" writes_on "$(last_of_all)"; }

# Looks at the guest's last record ten times a second or so, until it is ended; not by a signal, which might find it with our traps.
chaos_sample() {
    while [[ -e $LAB_DIR/sampling ]]; do
        echo "$(now_ms) $(last_of_all)"
        sleep 0.05
    done >>"$LAB_DIR/samples"
}
chaos_sample_begin() {
    : >"$LAB_DIR/samples"
    : >"$LAB_DIR/sampling"
    chaos_sample &
    chaos_sampler=$!
}
chaos_sample_end() {
    [[ -n ${chaos_sampler:-} ]] || return 0
    rm -f "$LAB_DIR/sampling"
    wait "$chaos_sampler" || :
    chaos_sampler=''
}
# The longest time for which no new record was seen, in milliseconds; as exact as the samples are close.
longest_pause() {
    awk 'NR == 1 { since = $1 } $2 > count { if ($1 - since > longest) longest = $1 - since; since = $1; count = $2 }
        END { if ($1 - since > longest) longest = $1 - since; print longest + 0 }' "$LAB_DIR/samples"
}
same_boot() { [[ $(boot_id h1) == "$chaos_boot" ]] || test_fail "the guest has booted again"; }
new_boot() { [[ -n $(qemu_host) && $(boot_id "$(qemu_host)") != "$chaos_boot" ]] || test_fail "the guest has not booted again"; }
# case_events JQ-FILTER: of what all hosts have told since the case began.
case_events() {
    { cat "$LAB_DIR"/h*/var-lib-botella/events.jsonl* 2>/dev/null || :; } |
        jq -rR --argjson since "$chaos_began_wall" "fromjson? | select(.time_ms >= \$since) | $1"
}
# Hosts that others have recovered.
recoveries() { case_events 'select(.event == "host.state" and .state == "dead") | .which'; }
somebody_fenced() { [[ -n $(recoveries) ]]; }
nobody_fenced() { ! somebody_fenced || test_fail "somebody was fenced"; }
fenced() { until_true 60 "a recovery" somebody_fenced; }
only_fenced() {
    fenced
    [[ $(recoveries | sort -u) == "$1" ]] || test_fail "fenced were" $(recoveries | sort -u)
}
# Volumes on which a host has lost its lease, fenced or not; with `rejoin` it may be back already.
volumes_lost() { case_events 'select(.event == "volume.lost") | .volume'; }
is_suspended() { [[ -n $(case_events 'select(.event == "volume.suspended") | .volume') ]]; }
# After a power loss of the array: a new boot if, and only if, the guest's host has lost the volume.
boot_follows_loss() { if [[ -n $(case_events 'select(.event == "volume.lost" and .guests > 0) | .volume') ]]; then new_boot; else same_boot; fi; }
nobody_lost() { [[ -z $(volumes_lost) ]] || test_fail "a host has lost its lease"; }
state_is() { [[ $(on "$1" 10 botella status --json | jq -r ".failover.hosts[] | select(.host == \"$2\") | .state") == "$3" ]]; }
# sees_volumes HOST COUNT: so many are mounted there, and it has not lost them.
sees_volumes() { [[ $(on "$1" 20 botella volume ls --json | jq '[.[] | select(.lost == null)] | length') == "$2" ]]; }

# --- the cases: h1 has the guest ---------------------------------------------------------------------------------------------------

stop_for() { # SECONDS HOST PROGRAM
    local pids
    pids=$(pid_of "$2" "$3")
    kill -STOP $pids
    sleep "$1"
    kill -CONT $pids
}
case_botellad-kill() {
    kill -KILL $(pid_of h1 botellad)
    until_true 20 "the end of botellad" gone h1 botellad
    chaos_stood_still
    cluster_botellad h1
    same_boot
    nobody_fenced
}
# daemon_stands_still SECONDS PROGRAM: one that no guest misses.
daemon_stands_still() { stop_for "$1" h1 "$2"; chaos_stood_still; same_boot; nobody_fenced; }
case_botellad-stop-1() { daemon_stands_still 1 botellad; }
case_botellad-stop-10() { daemon_stands_still 10 botellad; }
case_botellad-stop-60() { daemon_stands_still 60 botellad; }
case_corosync-stop-1() { daemon_stands_still 1 corosync; }
case_corosync-stop-10() { daemon_stands_still 10 corosync; }
case_corosync-stop-60() { daemon_stands_still 60 corosync; }
case_corosync-kill() {
    kill -KILL $(pid_of h1 corosync)
    sleep 3
    chaos_stood_still
    corosync_start h1
    same_boot
    nobody_fenced
}
case_corosync-kill-all() {
    local host
    for host in h1 h2 h3; do kill -KILL $(pid_of $host corosync); done
    sleep 3
    chaos_stood_still
    for host in h1 h2 h3; do corosync_start $host; done
    same_boot
    nobody_fenced
}
case_mount-kill() { kill -KILL $(pid_of h1 mount.botella); chaos_stood_still; same_boot; nobody_fenced; }
case_mount-end() { kill -KILL $(pid_of h1 botella-keeper) $(pid_of h1 mount.botella); chaos_stood_still 120; new_boot; }
# Nobody would start the next mount.botella: so that other cases find one who does, the guest leaves and the volume is mounted anew.
case_keeper-kill() {
    kill -KILL $(pid_of h1 botella-keeper)
    until_true 20 "the end of the supervisor" gone h1 botella-keeper
    sleep 7
    chaos_stood_still
    same_boot
    nobody_fenced
    chaos_sample_end
    on h1 120 botella migrate $GUEST h2 || test_fail "botella migrate"
    remount h1
}
case_keeper-stop-1() { daemon_stands_still 1 botella-keeper; }
case_keeper-stop-10() { daemon_stands_still 10 botella-keeper; }
case_keeper-stop-60() { daemon_stands_still 60 botella-keeper; }
case_mount-stop-1() { stop_for 1 h1 mount.botella; chaos_stood_still; same_boot; nobody_fenced; }
# Nobody tells the guest's CPUs to stand still before mount.botella goes on; nothing of them reaches the network or the LUN.
mount_stands_still() {
    echo "h1 $((chaos_began * 1000000))" >>"$LAB_DIR/kills"
    stop_for "$1" h1 mount.botella
    chaos_stood_still 120
    new_boot
}
case_mount-stop-10() { mount_stands_still 10; }
case_mount-stop-60() { mount_stands_still 60; }
freeze_for() {
    node_freeze h1
    sleep "$1"
    # Its CPUs are not counted as running from here on: while it stands still they do not, and after that it may be fenced.
    echo "h1 $((chaos_began * 1000000))" >>"$LAB_DIR/kills"
    node_thaw h1
}
case_host-freeze-1() {
    freeze_for 1
    chaos_stood_still 120
    somebody_fenced || { same_boot; return; }
    chaos_stood_still 120           # those may have been records that it wrote just before the fence
    new_boot
}
case_host-freeze-10() { freeze_for 10; chaos_stood_still 120; fenced; new_boot; }
case_host-freeze-60() { freeze_for 60; chaos_stood_still 120; fenced; new_boot; }
case_host-kill() { kill_host h1; chaos_stood_still; fenced; new_boot; }
case_cut-lan() {
    node_cut h1 lan down
    until_true 30 "h2 to call h1 isolated" state_is h2 h1 isolated
    chaos_stood_still
    sleep 7
    node_cut h1 lan up
    same_boot
    nobody_fenced
}
# last_ran HOST: waits for the end of its QEMU, and prints when the guest last ran there.
# QEMU's own STOP event is of no use: it is sent only once the disk requests have failed.
last_ran() { timeout 40 perl "$srcdir/tests/lab/last-ran.pl" "$(lab_guests "$1" "$GUEST")"; }
# stopped_first HOST NS: by then no other host had recovered it, and so none could start the guest.
# A comparison with the actual start would pass a guest that is never paused, if that start is slow.
stopped_first() {
    local recovered_ns
    recovered_ns=$(case_events 'select(.what == "recovered") | .now_ns' | sort -n | sed -n 1p)
    [[ -n $recovered_ns ]] || test_fail "no host has recovered $1"

    test_say "the guest last ran on $1 after $(($2 / 1000000 - chaos_began)) ms;" \
        "$1 was recovered after $((recovered_ns / 1000000 - chaos_began)) ms"
    (($2 < recovered_ns)) || test_fail "the guest still ran on $1 when others could start it"
    echo "$1 $2" >>"$LAB_DIR/kills"
}
case_cut-san() {
    local stopped_ns
    node_cut h1 san down
    stopped_ns=$(last_ran h1) || test_fail "the guest on h1 was not seen to run and then to end"
    sleep 10
    node_cut h1 san up
    chaos_stood_still 120
    new_boot
    only_fenced h1
    stopped_first h1 "$stopped_ns"
}
case_cut-both() {
    cut_off h1
    until_true 40 "h1 to suspend the volume" is_suspended
    chaos_stood_still 120
    sleep 10
    node_cut h1 all up
    until_true 40 "h1 to end the guest" lab_has_no_guest h1
    fenced
    new_boot
}
case_split-2-1() {
    node_cut h1 lan down
    until_true 30 "h2 to call h1 isolated" state_is h2 h1 isolated
    until_true 30 "h1 to call h2 isolated" state_is h1 h2 isolated
    chaos_stood_still
    sleep 7
    node_cut h1 lan up
    same_boot
    nobody_fenced
}
case_two-cut() {
    on h3 60 umount "$VOLUME" || test_fail "umount on h3"
    until_true 20 "mount.botella on h3 to end" gone h3 mount.botella
    node_kill h3
    until_true 30 "h1 to know that h3 is gone" state_is h1 h3 gone
    node_cut h1 lan down
    until_true 30 "h2 to call h1 isolated" state_is h2 h1 isolated
    chaos_stood_still
    sleep 7
    node_cut h1 lan up
    same_boot
    nobody_fenced
}
case_array-freeze-3() { node_freeze array; sleep 3; node_thaw array; chaos_stood_still; same_boot; nobody_fenced; }
case_array-restart() { lab array off; lab array on; chaos_stood_still 150; nobody_fenced; boot_follows_loss; }
# The first time it forgets them, as it had nowhere to keep them; the second time counts.
case_array-restart-aptpl() {
    local host
    lab array off
    array_remembers
    lab array on
    chaos_stood_still 150
    for host in h1 h2 h3; do until_true 90 "$host to have its volume" sees_volumes $host 1; done
    chaos_sample_end
    chaos_sample_begin
    lab array off
    lab array on
    (($(array_kept) >= 6)) || test_fail "the array has kept $(array_kept) registrations"
    chaos_stood_still 150
    array_forgets
    nobody_fenced
    boot_follows_loss
}
all_lose_the_lun() { # SECONDS
    local host
    for host in h1 h2 h3; do node_cut $host san down; done
    sleep "$1"
    for host in h1 h2 h3; do node_cut $host san up; done
    chaos_stood_still 150
    nobody_fenced
}
case_san-all-3() { all_lose_the_lun 3; nobody_lost; same_boot; }
case_san-all-10() { all_lose_the_lun 10; is_suspended || test_fail "nobody was suspended"; nobody_lost; same_boot; }
# Takes all the space there is, in ever smaller pieces; nothing has to be written for it.  Where little is left each piece waits for what
# other hosts may give back: so not for ever.
fill_volume() { # HOST
    on "$1" 200 bash -c 'at=0
        for step in 128 64 16 1; do
            while ((SECONDS < 150)) && fallocate -o ${at}MiB -l ${step}MiB "$1/filler" 2>/dev/null; do at=$((at + step)); done
        done
        sync "$1/filler"
        df -m "$1" | tail -n 1' bash "$VOLUME" >"$LAB_DIR/filled" || test_fail "the volume cannot be filled"
    sed 's/^/   /' "$LAB_DIR/filled"
    # Of 2 GiB; what is free then are the last pieces of the hosts, each of which keeps some for itself.
    (($(awk '{ print $4 }' "$LAB_DIR/filled") <= 64)) || test_fail "the volume is not full"
}
case_full() {
    fill_volume h2
    kill_host h1
    fenced
    until_true 60 "QEMU elsewhere" is_somewhere
    on h2 60 rm "$VOLUME/filler" || test_fail "a full volume cannot be made room on"
    chaos_stood_still 120
    new_boot
}
case_saturated() {
    local host pids=()
    # Over and over the same 200 MiB: a full volume is another case.
    for host in h1 h2 h3; do
        on $host 15 bash -c 'while dd if=/dev/zero of="$1" bs=1M count=200 conv=notrunc oflag=direct status=none; do :; done' \
            bash "$VOLUME/load-$host" 2>/dev/null &
        pids+=($!)
    done
    wait "${pids[@]}" || :
    chaos_stood_still
    for host in h1 h2 h3; do on $host 60 rm "$VOLUME/load-$host" || test_fail "$host has written nothing"; done
    same_boot
    nobody_fenced
    nobody_lost
}

# --- healing, judging ----------------------------------------------------------------------------------------------------------------

cluster_botellad() {
    lab_spawn "$1" "$LAB_DIR/$1/log/botellad.log" env BOTELLA_CGROUP="${LAB_DIR##*/}/$1/guests" botellad --stderr --debug
}
is_somewhere() { [[ -n $(qemu_host) ]]; }
is_once() { is_somewhere && only_qemu "$(qemu_host)"; }
chaos_heal() {
    local host there
    for host in h1 h2 h3; do
        lab_alive $host || { lab start $host || test_fail "$host does not start again"; mount_volume $host || test_fail "mount on $host"; }
    done
    for host in h1 h2 h3; do until_true 90 "$host to have its volume" sees_volumes $host 1; done
    until_true 60 "the hosts to see each other" cluster_is_whole h1 h2 h3
    release_hosts
    until_true 120 "one QEMU and no other" is_once
    there=$(qemu_host)
    goes_on "$there" 90 "$(last_of_all)"
    [[ $there == h1 ]] || on "$there" 120 botella migrate $GUEST h1 >"$LAB_DIR/migrate.log" 2>&1 || {
        cat "$LAB_DIR/migrate.log"
        test_fail "the guest does not migrate back to h1"
    }
    goes_on h1 60 "$(last_of_all)"
    until_true 30 "QEMU on h1 alone" only_qemu h1
}
# chaos_judge HOST: which has the guest.  First what was printed, then the disk, then the witnesses: so whatever was printed must be on it.
chaos_judge() {
    local host arguments=() verdict=0
    rm -rf "$LAB_DIR/judged"
    mkdir "$LAB_DIR/judged"
    for host in h1 h2 h3; do cp "$(console $host)" "$LAB_DIR/judged/$host.console" 2>/dev/null || : >"$LAB_DIR/judged/$host.console"; done
    on "$1" 60 dd if="$VOLUME/vms/$GUEST/disk0.img" of="$LAB_DIR/judged/disk" bs=1M count=$(($(last_of_all) / 256 + 2)) iflag=direct \
        status=none || test_fail "reading the disk"
    # The guest writes on: what is seen of the last ones need not be there yet.
    sleep 0.3
    for host in h1 h2 h3; do
        cp "$(writes_of "$host")" "$LAB_DIR/judged/$host.writes"
        arguments+=(--console "$host=$LAB_DIR/judged/$host.console" --writes "$LAB_DIR/judged/$host.writes")
    done
    test_cpus >"$LAB_DIR/judged/cpus"
    "$LAB_BUILD/lab/demo-check" --faults --disk "$LAB_DIR/judged/disk" --cpus "$LAB_DIR/judged/cpus" "${arguments[@]}" \
        >"$LAB_DIR/judged/verdict.json" || verdict=$?
    ((verdict == 0)) && return
    jq -c 'del(.hosts)' "$LAB_DIR/judged/verdict.json"
    sed 's/^/   /' "$LAB_DIR/judged/cpus"
    test_fail "promises are broken"
}

# The hosts that a case must not harm.  They write meanwhile, as the guest does on h1.
chaos_survivors() {
    case $1 in
    two-cut) echo h2 ;;
    two-winners) echo h3 ;;
    recoverer-* | array-restart*) ;;        # these can hit any host
    *) echo h2 h3 ;;
    esac
}

chaos_watch_alarms() { on h1 20 botella alarm set delay=1s "$(told_hook)" >/dev/null; }

# Once h1 has its volume again, the errors of the lost mount must not come back as an alarm.
# An error of the new mount is no false alarm, and has an event of its own.
no_alarm_after_rejoin() {
    local mounted_ms failed_ms late
    mounted_ms=$(case_events 'select(.host == "h1" and .event == "volume.mounted") | .time_ms' | sort -n | sed -n 1p)
    failed_ms=$(case_events 'select(.host == "h1" and .event == "failover.unseen") | .time_ms' |
        sort -n | awk -v since="$mounted_ms" '$1 >= since && !seen++')
    late=$(jq -r --argjson since "$mounted_ms" --argjson until "${failed_ms:-null}" '
        select(.state == "raised" and .kind == "failover.unseen" and .hosts == ["h1"])
        | select(.time_ms >= $since and .time_ms < ($until // infinite)) | .text' "$told_dir/told.jsonl") || return
    [[ -z $late ]] || { echo "false alarm: $late" >&2; return 1; }
}

# What the administrator must be told of a case, besides each new boot.  Short faults need no alarm.
chaos_alarms() {
    case $1 in
    botellad-stop-60) told_of 'host.silent host h1' "guest.unresponsive guest $GUEST" ;;
    corosync-stop-60) told_of 'corosync.missing host h1' ;;
    host-freeze-60 | cut-both) told_of 'host.silent host h1' ;;
    mount-stop-60) told_of '^volume.missing volume fast cannot be read on host h1' && no_alarm_after_rejoin ;;
    cut-san) told_of '^volume.suspended volume fast ' '^volume.mount_failed host h1: volume fast ' ;;
    san-all-10) told_of 'volume.suspended' ;;
    esac || return
    [[ $(boot_id h1) == "$chaos_boot" ]] || told_of "guest.restarted .* $GUEST [(]" || return
    on h1 20 botella alarm ack guest.restarted &>/dev/null || :
    told_all_clear
}

chaos_case() {
    local what must survivors
    survivors=$(chaos_survivors "$1")
    chaos_name=$1
    IFS='|' read -r _ what must <<<"$(chaos_row "$1")"
    test_say "$chaos_name: $what"
    writers_start $survivors
    chaos_boot=$(boot_id h1) chaos_began=$(now_ms) chaos_began_wall=$(date +%s%3N)
    told_mark
    chaos_sample_begin
    "case_$chaos_name"
    chaos_sample_end
    chaos_ms=$(longest_pause)
    writers_stop $survivors
    chaos_heal
    chaos_alarms "$1" || test_fail "the alarms are wrong"
    chaos_judge h1
    writers_verify h1 $survivors
    printf 'case|%s|%s|%s|downtime %d.%d s%s\n' "$chaos_name" "$what" "$must" $((chaos_ms / 1000)) $((chaos_ms % 1000 / 100)) \
        "$([[ $(boot_id h1) == "$chaos_boot" ]] && echo ', same boot' || echo ', new boot')${survivors:+, survivors paused for $(
            writers_pause $survivors)}"
    chaos_name=''
    chaos_count=$((chaos_count + 1))
}

chaos_up() {
    test_say "three hosts, a guest on the first"
    lab down
    lab up --hosts 3 --array lio --luns 2 --size 2G
    mount_options=,rejoin
    make_volume h1 h2 h3
    guest_append=nohz=off make_guest h1 # for last-ran.pl
    chaos_watch_alarms
}
# The guest's disk has room for 65536 records, at most a hundred a second.  Before it is full the cluster is judged as at the end, and a
# new one takes its place.
chaos_renew() {
    (($(last_of_all) > 40000)) || return 0
    judge h1
    chaos_up
}

# The cases of a seed, one after the other, as long as there is time.
chaos_random() { # MINUTES SEED
    local names until=$((SECONDS + 10#$1 * 60))
    mapfile -t names < <(chaos_names)
    RANDOM=$((10#$2))
    while ((SECONDS < until)); do
        chaos_renew
        chaos_case "${names[RANDOM % ${#names[@]}]}"
    done
}
chaos_named() { # SECONDS NAME...
    local name
    for name in "${@:2}"; do
        ((SECONDS < 10#$1)) || { test_say "no time is left for $name"; break; }
        chaos_renew
        chaos_case "$name"
    done
}

chaos_main() {
    local minutes=5 seed=$RANDOM cases=() all='' name for=1000000 list=''
    while (($#)); do
        case $1 in
        --minutes | --seed | --case | --for | --transport) (($# > 1)) || { chaos_usage >&2; return 2; } ;;&
        --minutes) minutes=$2; shift ;;
        --seed) seed=$2; shift ;;
        --case) cases+=("$2"); shift ;;
        --all) all=yes ;;
        --for) for=$2; shift ;;
        --list) list=yes ;;
        --transport)
            [[ $2 =~ ^(iscsi|multipath|nvme)$ ]] || { chaos_usage >&2; return 2; }
            transport=$2
            . "$srcdir/tests/lab/chaos-storage.sh"
            shift ;;
        --help | -h) chaos_usage; return ;;
        *) chaos_usage >&2; return 2 ;;
        esac
        shift
    done
    [[ -z $list ]] || { chaos_table | awk -F '|' '{ printf "%-24s %s: %s\n", $1, $2, $3 }'; return; }
    [[ "$minutes $seed $for" =~ ^[0-9]+\ [0-9]+\ [0-9]+$ ]] || { chaos_usage >&2; return 2; }
    for name in "${cases[@]}"; do
        [[ -n $(chaos_row "$name") ]] || { echo "chaos: there is no case $name: see --list" >&2; return 2; }
    done
    [[ -z $all ]] || mapfile -t cases < <(chaos_names)
    test_requires
    chaos_count=0 chaos_name='' chaos_how=''
    trap chaos_ended EXIT
    trap 'exit 1' INT TERM
    ((${#cases[@]})) || { chaos_how=" seed=$seed"; test_say "seed $seed"; }
    chaos_up
    if ((${#cases[@]})); then chaos_named "$for" "${cases[@]}"; else chaos_random "$minutes" "$seed"; fi
    judge h1
    echo "chaos: ok cases=$chaos_count$chaos_how"
}
# The verdict stands below all that test_ended tells, which looks at $? and exits.
chaos_ended() {
    local status=$?
    trap - EXIT
    chaos_sample_end
    (chaos_status "$status"; test_ended) || status=$?
    ((status == 0 || status == 77)) || echo "chaos: FAILED${chaos_name:+ case=$chaos_name} after=$chaos_count$chaos_how"
    exit "$status"
}
chaos_status() { return "$1"; }

[[ ${BASH_SOURCE[0]} != "$0" ]] || chaos_main "$@"
