# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# What the lab's tests share: whether they can run here, a lab of their own that goes away with them, waiting, guests.
# A test sources this first.  Each step has a time limit, so that a hang is a failure with a name.

set -euo pipefail
srcdir=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
export LAB_DIR=/run/botella-lab-${LAB_TEST_NAME:-t} LAB_DATA=/var/tmp/botella-lab-${LAB_TEST_NAME:-t} LAB_QUIET=yes
LAB_BUILD=$(cd "${LAB_BUILD:-$PWD}" && pwd)
export LAB_BUILD
lab_sh=$srcdir/lab/lab.sh
. "$lab_sh"

# What the functions below are about; a call can say otherwise.  UNIT is that of the array, empty for the first one.
VOLUME=/vmfs/fast UNIT='' GUEST=web GUEST_IP=$GUEST_ADDRESS

test_skip() { echo "SKIP: $*"; exit 77; }
test_say() { printf '%(%T)T %s\n' -1 "$*"; }

# What this machine must have for a lab with guests.
test_requires() {
    local program
    [[ $(id -u) == 0 ]] || test_skip "needs root"
    for program in unshare nsenter ip nft jq corosync qemu-system-x86_64 busybox cpio lsns; do
        command -v "$program" >/dev/null || test_skip "needs $program"
    done
    [[ -e /dev/fuse ]] || test_skip "needs /dev/fuse"
    [[ -e /dev/net/tun ]] || test_skip "needs /dev/net/tun"
    unshare --mount --net --uts --ipc --pid --fork true 2>/dev/null || test_skip "needs namespaces"
    [[ -n $(awk '$3 == "cgroup2"' /proc/self/mounts) ]] || test_skip "needs a cgroup version 2 hierarchy"
    [[ -x $LAB_BUILD/lab/guest-init && -n $(cluster_program_path botellad) ]] || test_skip "$LAB_BUILD has no programs"
}

# What is known about the hosts, for whoever reads the test's log.
test_logs() {
    local file
    for file in "$LAB_DIR"/h*/log/*.log "$LAB_DIR"/h*/var-lib-botella/{events.jsonl,log/*.log} "$LAB_DIR"/array/console.log; do
        [[ -s $file ]] || continue
        echo "--- the end of $file"
        # A guest that has broken down says why between its records.
        [[ $file != *.console.log ]] || grep -av '^record ' "$file" | tail -n 40 || :
        tail -n 25 "$file"
    done
}

# At the end, however it comes: says what failed, then takes the lab away.
test_ended() {
    local status=$?
    trap - EXIT INT TERM
    if ((status != 0 && status != 77)); then
        test_logs
        [[ -z ${test_keeps:-} ]] || cp -r "$LAB_DIR" "$test_keeps"
    fi
    timeout -k 5 120 "$lab_sh" down || status=1
    exit "$status"
}

test_fail() {
    echo "FAILED: $*"
    exit 1
}

# lab VERB...: bounded in time; what it starts lives on.
lab() { timeout -k 5 240 "$lab_sh" "$@"; }

# on HOST SECONDS COMMAND...: bounded in time.
on() { timeout -k 5 "$2" "$lab_sh" exec "$1" "${@:3}"; }

# until_true SECONDS WHAT COMMAND...
until_true() { lab_wait "$@" || test_fail "$2: not within $(($1 * ${lab_slowness:-1})) seconds"; }

# refused STATUS PATTERN COMMAND...: ends with this status and says something that matches.
refused() {
    local want=$1 pattern=$2 status=0 text
    shift 2
    text=$("$@" 2>&1) || status=$?
    printf '   %s\n   status %d: %s\n' "${*:3}" "$status" "$text"
    ((status == want)) || test_fail "status $status instead of $want: $*"
    grep -qE -- "$pattern" <<<"$text" || test_fail "does not say '$pattern': $*"
}

# event HOST JQ-FILTER: of the events that the host's botellad has kept.
event() { jq -r "$2" "$LAB_DIR/$1/var-lib-botella/events.jsonl" 2>/dev/null || :; }
has_event() { [[ -n $(event "$1" "$2") ]]; }

# pid_of HOST NAME: the process (its id here) of that name on a host; guests are found by lab_guests.
pid_of() { lab_programs "$@"; }
gone() { [[ -z $(pid_of "$1" "$2") ]]; }

console() { echo "$LAB_DIR/$1/var-lib-botella/log/$GUEST.console.log"; }
# records FILE...: number and boot id of each record that was printed there in one piece (lab/guest-init.c).
records() { { cat "$@" 2>/dev/null || :; } | awk '$1 == "record" && NF == 4 && $4 + 0 == $2 + 0 { print $2, $3 }'; }
# The last record that the guest has printed on a host's console; 0 if none.
last_record() { records "$(console "$1")" | awk '{ n = $1 } END { print n + 0 }'; }
boot_id() { records "$(console "$1")" | awk '{ id = $2 } END { print id }'; }
# The boot that has printed the last record of all.
last_boot() { records "$LAB_DIR"/h*/var-lib-botella/log/$GUEST.console.log | sort -n | awk '{ id = $2 } END { print id }'; }
# writes_of HOST: what its mount.botella has written to the LUN.
writes_of() { echo "$LAB_DIR/$1/writes$UNIT"; }
passed() { (($(last_record "$1") >= $2)); }
# goes_on HOST SECONDS [BEYOND]: 20 records more than now (or than BEYOND).
goes_on() { until_true "$2" "records on $1" passed "$1" $((${3:-$(last_record "$1")} + 20)); }

# The last record that it has printed anywhere: asked for ten times a second, so only the ends of the logs are looked at.
last_of_all() {
    { tail -q -c 64K "$LAB_DIR"/h*/var-lib-botella/log/$GUEST.console.log 2>/dev/null || :; } |
        records - | awk '$1 > n { n = $1 } END { print n + 0 }'
}

# first_of BOOT HOST: the first record of that boot there.
first_of() { records "$(console "$2")" | awk -v boot="$1" '$2 == boot && !seen++ { n = $1 } END { print n + 0 }'; }

# lives_on HOST BOOT: the guest goes on there without having booted again; no other host has a QEMU for it.
lives_on() {
    goes_on "$1" 60 "$(last_of_all)"
    [[ $(boot_id "$1") == "$2" ]] || test_fail "the guest has booted on the way: $(boot_id "$1"), it was $2"
    until_true 30 "QEMU on $1 alone" only_qemu "$1"
}

# comes_back_on HOST BOOT LAST: it has booted there and goes on after record LAST, the last that was printed before; what it wrote
# and could not print any more is there too: at most the record it was at.
comes_back_on() {
    local host=$1 before=$2 last=$3 first
    goes_on "$host" 90 "$last"
    [[ $(boot_id "$host") != "$before" ]] || test_fail "it has not booted anew"
    first=$(first_of "$(boot_id "$host")" "$host")
    ((first == last + 1 || first == last + 2)) || test_fail "it goes on with record $first after $last"
    until_true 30 "QEMU on $host alone" only_qemu "$host"
}

# only_qemu HOST: QEMU runs there, once, and on no other host.
only_qemu() {
    local host want
    for host in $(lab_hosts); do
        [[ $host == "$1" ]] && want=1 || want=0
        [[ $(lab_guests "$host" | wc -l) == "$want" ]] || return 1
    done
}

# --- hosts that die and come back ---------------------------------------------------------------------------------------------

# cpus_stop HOST: for the judge its guests' CPUs stand still from now on.
cpus_stop() { echo "$1 $("$LAB_BUILD/lab/demo-check" --now)" >>"$LAB_DIR/kills"; }
# kill_host HOST: everything on it, at once; notes when.
kill_host() {
    local died_ns
    died_ns=$(node_kill_timed "$1") || test_fail "$1 cannot be killed"
    echo "$1 $died_ns" >>"$LAB_DIR/kills"
    until_true 20 "the death of $1" node_is_dead "$1"
}

# cut_off HOST: from network and storage.  Its guests' CPUs run on until its lease is over, and nobody sees it: nothing of theirs
# reaches the network or the LUN any more.  So for the judge they stand still from here on.
cut_off() {
    cpus_stop "$1"
    node_cut "$1" all down
}

# daemon_stop HOST PROGRAM: it ends as the init system would end it.
daemon_stop() {
    kill -TERM $(pid_of "$1" "$2")
    until_true 20 "the end of $2 on $1" gone "$1" "$2"
}
corosync_start() { lab_spawn "$1" "$LAB_DIR/$1/log/corosync.log" corosync -f; }

# remount HOST: what a host does that has lost the volume and is well again; no reboot.
remount() {
    on "$1" 20 umount "$VOLUME" || on "$1" 20 umount -l "$VOLUME" || test_fail "umount on $1"
    until_true 30 "mount.botella on $1 to end" gone "$1" mount.botella
    mount_volume "$1" || test_fail "$1 does not get its volume back"
    until_true 30 "botellad on $1 to see the volume" volume_seen "$1"
}
# has_lost HOST: its botellad has said so, and why, since line BEFORE of its events.
has_lost() { [[ -n $(tail -n +$(($2 + 1)) "$LAB_DIR/$1/var-lib-botella/events.jsonl" | jq -r 'select(.event == "volume.lost") | .why') ]]; }
events_so_far() { wc -l <"$LAB_DIR/$1/var-lib-botella/events.jsonl"; }

# restart_host HOST: switched on again, with the volume.
restart_host() {
    lab start "$1" || test_fail "$1 does not start again"
    mount_volume "$1" || test_fail "mount on $1, which was dead"
    until_true 30 "botellad on $1 to see the volume" volume_seen "$1"
    until_true 30 "the hosts to see each other" cluster_is_whole $(living_hosts)
    release_hosts
}
living_hosts() {
    local host
    for host in $(lab_hosts); do
        ! lab_alive "$host" || echo "$host"
    done
}
# One that dies three times in an hour, as hosts do here, is quarantined: no guest could be moved to it.  Whoever was dead when
# another one was released remembers its deaths, so all are released.
release_hosts() {
    local host other
    for host in $(living_hosts); do
        for other in $(lab_hosts); do
            [[ $host == "$other" ]] || on "$host" 20 botella host release "$other" >/dev/null 2>&1 || :
        done
    done
}

# How many registrations the array had when its power came back: those that it keeps without (lab/array.sh).
array_kept() { sed -n 's/^unit 0: \([0-9]*\) registrations from before.*/\1/p' "$LAB_DIR/array/console.log"; }

# stop_at HOST PLACE: botellad there will stop itself when a migration comes to PLACE, or mount.botella when a recovery does
# (botellad(8) and mount.botella(8): debug-stop).
stop_at() { lab_on "$1" sh -c 'echo "$1" >/run/botella/debug-stop' sh "$2"; }
stop_nowhere() { lab_on "$1" rm -f /run/botella/debug-stop; }
# stands_still HOST [PROGRAM]
stands_still() {
    local pid
    for pid in $(pid_of "$1" "${2:-botellad}"); do      # nsenter, which waits for it, stops with it
        [[ $(awk '/^State:/ { print $2 }' "/proc/$pid/status" 2>/dev/null) != T ]] || return 0
    done
    return 1
}
until_stopped_at() { until_true 60 "botellad on $1 at $2" stands_still "$1"; }
# go_on HOST [PROGRAM]
go_on() { kill -CONT $(pid_of "$1" "${2:-botellad}"); }

# migrate_soon FROM TO: begins a migration; migrate_ended says how it ended.
migrate_soon() {
    on "$1" 120 botella migrate $GUEST "$2" >"$LAB_DIR/migrate.log" 2>&1 &
    migrate_pid=$!
}
migrate_ended() {
    local status=0
    wait "$migrate_pid" || status=$?
    sed 's/^/   /' "$LAB_DIR/migrate.log"
    return "$status"
}

# --- the judge ----------------------------------------------------------------------------------------------------------------------

# our_time HOST COLUMN...: a filter for hosts with a clock of their own.  These have ours.
our_time() { cat; }

# When each host let the guest's CPUs run, in lab/demo-check's words.  They stand still at STOP, at the end of QEMU, when the host
# dies and while it is frozen.
test_cpus() {
    local host
    for host in $(lab_hosts); do
        { cat "$LAB_DIR/$host"/var-lib-botella/events.jsonl.1 "$LAB_DIR/$host"/var-lib-botella/events.jsonl 2>/dev/null || :; } |
            jq -rR --arg host "$host" --arg guest "$GUEST" 'fromjson? | select(.now_ns and .guest == $guest) |
                if .event == "guest.cpus" then "\($host) \(.what) \(.now_ns)"
                elif .event == "guest.state" and (.state == "stopped" or .state == "crashed") then "\($host) STOP \(.now_ns)"
                else empty end' | our_time "$host" 3
        awk -v host="$host" '$1 == host { print host, "STOP", $2 }' "$LAB_DIR/kills" 2>/dev/null || :
    done | sort -n -k 3
}

# judge HOST [OPTION...]: HOST has the guest; it is stopped, everything is unmounted, and lab/demo-check looks at what was left behind.
judge() {
    local host arguments=("${@:2}") verdict=0
    test_say "the end: stop, unmount, look from outside"
    on "$1" 60 botella stop $GUEST || test_fail "botella stop"
    test_cpus >"$LAB_DIR/cpus"
    on "$1" 60 dd if="$VOLUME/vms/$GUEST/disk0.img" of="$LAB_DIR/disk" bs=1M count=$(($(last_of_all) / 256 + 2)) iflag=direct \
        status=none || test_fail "reading the disk"
    for host in $(lab_hosts); do
        # A copy, as a host removes the empty log of a prestarted guest at the unmount.
        cp "$(console "$host")" "$LAB_DIR/$host.console" 2>/dev/null || : >"$LAB_DIR/$host.console"
        arguments+=(--console "$host=$LAB_DIR/$host.console" --writes "$LAB_DIR/$host.writes")
        lab_alive "$host" || continue
        on "$host" 60 umount "$VOLUME" || test_fail "umount on $host"
        until_true 20 "mount.botella on $host to end" gone "$host" " $VOLUME"
    done
    for host in $(lab_hosts); do our_time "$host" 1 2 <"$(writes_of "$host")" >"$LAB_DIR/$host.writes"; done
    on "$1" 60 fsck.botella "$(array_source "$UNIT")" || test_fail "fsck.botella found something"
    "$LAB_BUILD/lab/demo-check" --faults --disk "$LAB_DIR/disk" --cpus "$LAB_DIR/cpus" "${arguments[@]}" >"$LAB_DIR/verdict.json" || verdict=$?
    jq -c 'del(.hosts)' "$LAB_DIR/verdict.json" | sed 's/^/   /'
    ((verdict == 0)) || { sed 's/^/   /' "$LAB_DIR/cpus"; test_fail "promises are broken"; }
}

# mount_volume HOST: as the administrator would, with what it writes recorded.
mount_volume() {
    lab_on "$1" mkdir -p "$VOLUME"
    on "$1" 60 mount -t botella -o "debug-filter=record:$(writes_of "$1")${mount_options:-}" "$(array_source "$UNIT")" "$VOLUME"
}
volume_seen() {
    [[ $(on "$1" 20 botella volume ls --json | jq length) == 1 ]]
}

# make_volume HOST...: formats on the first and mounts on all.
make_volume() {
    local host
    on "$1" 60 mkfs.botella --label fast --zone intranet --profile fast "$(array_source)" || test_fail "mkfs.botella"
    for host; do
        mount_volume "$host" || test_fail "mount on $host"
        until_true 20 "botellad on $host to see the volume" volume_seen "$host"
    done
}

# [guest_append=KERNEL-OPTIONS] make_guest HOST [KEY=VALUE or option...]: defines and starts it there.
make_guest() {
    mkdir -p "$LAB_DIR/guest"
    guest_image_make "$LAB_DIR/guest"
    on "$1" 60 botella create $GUEST memory=192M boot.kernel=vmlinuz boot.initrd=initrd.gz \
        "boot.append=console=ttyS0 quiet no_timer_check panic=-1 mitigations=off guest.ip=$GUEST_IP${guest_append:+ $guest_append}" \
        nic.0.network=br0 migrate.bandwidth=96M failover.limit=0 "${@:2}" --disk 256M || test_fail "botella create"
    on "$1" 60 cp "$LAB_DIR/guest/vmlinuz" "$LAB_DIR/guest/initrd.gz" "$VOLUME/vms/$GUEST/" || test_fail "the kernel"
    on "$1" 60 botella start $GUEST || test_fail "botella start"
    goes_on "$1" 60
}
