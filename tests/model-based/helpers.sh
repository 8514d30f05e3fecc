# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# The lab, the faults and the assertions of the model-based test.  The test calls these functions,
# and so does the script that it prints for a failing sequence.
: "${LAB_DIR:=/run/botella-lab-model}" "${LAB_DATA:=/var/tmp/botella-lab-model}"
export LAB_DIR LAB_DATA LAB_BUILD LAB_QUIET=yes
lab_sh=$(dirname "${BASH_SOURCE[0]}")/../../lab/lab.sh
# shellcheck source=/dev/null
. "$lab_sh"
# shellcheck source=tests/told.sh
. "$(dirname "${BASH_SOURCE[0]}")/../told.sh"
told_dir=$LAB_DIR
# shellcheck source=tests/model-based/faults.sh
. "$(dirname "${BASH_SOURCE[0]}")/faults.sh"
# shellcheck source=tests/model-based/members.sh
. "$(dirname "${BASH_SOURCE[0]}")/members.sh"
declare -A lun_of=([fast]=0 [slow]=1 [near]=2 [deep]=3)
main_hosts=(h1 h2 h3) far_hosts=(f1 f2)
target=$LAB_DATA/backup
# Guests have no filesystem, so single files come from the stand-in for libguestfs.
stand_in=$LAB_BUILD/tests/files/stand-in.so
export LAB_DAEMON_ENV="BOTELLA_LIBGUESTFS=$stand_in LIBGUESTFS_PATH=$LAB_DATA/tree"

# --- The lab ---

# on HOST COMMAND...: cheaper than lab_on, for a command that starts no daemon.
on() { PATH=$LAB_DIR/bin:$PATH nsenter -t "$(<"$LAB_DIR/$1/pid")" -m -n -p -u -i -- "${@:2}"; }

# site_of HOST|VOLUME: sets "hosts" and "volumes" to those of its site.
site_of() {
    case $1 in
    f[0-9] | near | deep) hosts=("${far_hosts[@]}") volumes=(near deep) ;;
    *) hosts=("${main_hosts[@]}") volumes=(fast slow) ;;
    esac
}

# lun VOLUME: a file emulates COMPARE AND WRITE and persistent reservations, which tgt lacks.
lun() {
    if [[ ${MODEL_ARRAY:?} == tgt ]] && ((lun_of[$1] < 2)); then
        array_source "${lun_of[$1]}"
    else
        echo "$LAB_DATA/lun${lun_of[$1]}.img"
    fi
}

# model_up PID: the lab belongs to that process, so the next run removes it if that is killed.
model_up() {
    local volume methods=() masking=()
    [[ $MODEL_ARRAY != tgt ]] || methods=(--lockop reserve6 --fence time)
    # The programs of 0.3.0 and earlier cannot work with masked LUNs.
    "$LAB_BUILD/cli/botella" lun initiators --help >/dev/null 2>&1 || masking=(--unmasked)
    "$lab_sh" up --array tgt --luns 2 --size 2G --profile safe "${masking[@]}"
    echo "$1 $(lab_started "$1")" >"$LAB_DIR/owner"
    mkdir "$target" "$LAB_DATA"/config-{lab,far}
    (umask 077 && head -c 24 /dev/urandom | base64 >"$LAB_DATA/backup.key")
    truncate -s 1M "$LAB_DATA/image.iso"
    printf '\1CD001\1' | dd of="$LAB_DATA/image.iso" bs=1 seek=32768 conv=notrunc status=none
    [[ ! -e $stand_in ]] || (umask 022 && mkdir "$LAB_DATA/tree" && truncate -s 1M "$_/disk")
    for volume in fast slow; do
        on h1 mkfs.botella --quiet --label $volume --zone intranet --slots 4 --no-probe \
            "${methods[@]}" "$(lun $volume)"
        mount_volume $volume h1 h2 h3
    done
    ! on h1 botella cluster shutdown --help &>/dev/null ||
        on h1 botella alarm set delay=1s "$(told_hook)" >/dev/null
}

far_host_start() {
    node_host_start "$1" $((80 + ${1#f}))
    node_firewall_open "$1" tcp 7420
    lab_net_on "$1" ip link add br1 up type bridge
}

# The second site.  Its LUNs are always files.
far_up() {
    local host volume
    mkdir "$target-far"
    for host in "${main_hosts[@]}"; do node_firewall_open "$host" tcp 7420; done
    for host in "${far_hosts[@]}"; do far_host_start "$host"; done
    lab_on f1 botella init far --name f1 --address "$LAN_PREFIX.91" --zone intranet \
        --profile safe >/dev/null
    cluster_start f1
    lab_wait 30 "corosync on f1" cluster_ring_has f1 1
    lab_on f1 botella join --token --zone intranet |
        lab_on f2 botella join - --name f2 --address "$LAN_PREFIX.92" >/dev/null
    cluster_start f2
    lab_wait 30 "the hosts to see each other" cluster_is_whole "${far_hosts[@]}"
    for volume in near deep; do
        truncate -s 2G "$(lun $volume)"
        on f1 mkfs.botella --quiet --label $volume --zone intranet --slots 4 --no-probe \
            "$(lun $volume)"
        mount_volume $volume "${far_hosts[@]}"
    done
    on f1 botella site invite lab --volume near | on h1 botella site pair far --volume fast
    on f1 botella site set lab switchover=yes networks=br0:br1
    on h1 botella site set far switchover=yes networks=br1:br0
    if on h1 botella site set --help | grep -qw volumes; then
        on f1 botella site set lab volumes=fast:near,slow:deep
        on h1 botella site set far volumes=near:fast,deep:slow
    fi
    await_link connected
}

sees_link() { on "$1" botella site ls --json | jq -e ".sites[0].state == \"$2\"" >/dev/null; }

# A site asks the other one every 10 seconds, and at once when a setting has changed.
ask_now() {
    local keep=24h
    ! on "$1" botella site ls --json | jq -e '.sites[0].settings.keep == "24h"' >/dev/null ||
        keep=25h
    on "$1" botella site set "$2" keep=$keep >/dev/null
}

# await_link connected|unreachable
await_link() {
    local host
    ask_now h1 far
    ask_now f1 lab
    for host in "${main_hosts[@]}" "${far_hosts[@]}"; do
        lab_wait 60 "$host to see the other site as $1" sees_link "$host" "$1"
    done
}

# Connections are refused, because every command would wait for a silent link.
link_down() {
    local host
    for host in "${far_hosts[@]}"; do
        lab_net_on "$host" nft -f - <<RULES
table inet wan {
    chain in { type filter hook input priority -1; tcp dport 7420 reject with tcp reset; }
    chain out { type filter hook output priority -1; tcp dport 7420 reject with tcp reset; }
}
RULES
    done
    await_link unreachable
}

link_up() {
    local host
    for host in "${far_hosts[@]}"; do lab_net_on "$host" nft delete table inet wan; done
    await_link connected
}

is_no_guest() { on "$1" botella list --json | jq -e "all(.uuid != \"$2\")" >/dev/null; }

# await_demotion HOST UUID
await_demotion() {
    local host hosts volumes
    site_of "$1"
    for host in "${hosts[@]}"; do
        lab_wait 60 "$2 to become a replica" is_no_guest "$host" "$2" || return
    done
}

# delete_points HOST GUEST NAME...: its snapshots from its time as a replica, except for these.
delete_points() {
    local name
    for name in $(on "$1" botella snapshot ls "$2" --json |
        jq -r '.[].snapshot | select(test("^(replica|kept)-"))'); do
        [[ " ${*:3} " == *" $name "* ]] || on "$1" botella snapshot delete "$2" "$name" || return
    done
}

has_marks() {
    on "$1" botella site replicas "$2" --json | jq -e --argjson marks "$3" \
        'all(.replicas[]; $marks[.uuid] != (.deleted_ms == null))' >/dev/null
}

# await_marks HOST SITE JSON: by UUID, whether the replica must be marked as deleted.
await_marks() {
    has_marks "$@" || { ask_now "$1" "$2" && lab_wait 60 "the marks of replicas" has_marks "$@"; }
}

has_alarm() { on "$1" botella alarm ls --json | jq -e "tojson | test(\"$2\")" >/dev/null; }
await_alarm() { lab_wait 60 "the alarm $2" has_alarm "$@"; }

model_down() { "$lab_sh" down; }

# sees_mounts HOST VOLUME COUNT: whether its botellad knows of so many hosts with the volume.
sees_mounts() {
    on "$1" botella status --json | jq -e --arg name "$2" --argjson count "$3" \
        '[.cluster_volumes[] | select(.label == $name).hosts[]] | length == $count' >/dev/null
}

# await_mounts VOLUME [COUNT]: by default on all hosts of its site.
await_mounts() {
    local host hosts volumes
    site_of "$1"
    for host in "${hosts[@]}"; do
        lab_wait 60 "$host to see the mounts of $1" sees_mounts "$host" "$1" "${2:-${#hosts[@]}}"
    done
}

# mount_volume VOLUME HOST...
mount_volume() {
    local host
    for host in "${@:2}"; do
        lab_on "$host" mount --mkdir -t botella "$(lun "$1")" "/vmfs/$1"
    done
    await_mounts "$1"
}

# botellad reads guests in the background, so a volume can be busy for a moment.
unmount_volume() {
    local host hosts volumes
    site_of "$1"
    for host in "${hosts[@]}"; do
        lab_wait 30 "$host to unmount $1" on "$host" umount "/vmfs/$1"
    done
    await_mounts "$1" 0
}

check_volume() {
    unmount_volume "$1"
    on h1 fsck.botella -n "$(lun "$1")"
}

# --- Writes and faults ---

# fill_volume HOST VOLUME data|files: with "files", small files take what is kept for them too.
fill_volume() {
    # shellcheck disable=SC2016 # for the host's shell
    on "$1" bash -c 'mkdir -p "$0" && cd "$0" && ! fallocate -l 4G large || exit 1
        [[ $1 == data ]] || while echo text >"$SRANDOM"; do :; done' "/vmfs/$2/fill" "$3"
}

sees_room() { (($(on "$1" stat -f -c '%a * 2 > %b' "/vmfs/$2"))); }

# free_volume HOST VOLUME
free_volume() {
    local host hosts volumes
    site_of "$1"
    on "$1" rm -rf "/vmfs/$2/fill"
    for host in "${hosts[@]}"; do
        lab_wait 60 "$host to see the free space" sees_room "$host" "$2" || return
    done
}

kill_host() { "$lab_sh" kill "$1"; }

# kill_host_during HOST SECONDS ARGUMENT...: that long after starting a botella command there.
kill_host_during() {
    on "$1" botella "${@:3}" &
    sleep "$2"
    node_kill "$1"
    wait $! || :
    lab_wait 20 "the end of $1" node_is_dead "$1"
}

is_halted() { on "$1" grep -q '^State:.T' "/proc/$2/status"; }

# kill_qemu_at HOST GUEST PLACE: in the background, when its botellad stands still there.
kill_qemu_at() {
    local qemu daemon
    qemu=$(on "$1" botella show "$2" --json | jq -e .process.pid)
    daemon=$(on "$1" pgrep -o -x botellad)
    rm -f "$LAB_DIR/qemu-killed"
    on "$1" tee /run/botella/debug-stop <<<"$3" >/dev/null
    {
        lab_wait 60 "botellad to reach $3" is_halted "$1" "$daemon" &&
            on "$1" kill -9 "$qemu" && touch "$LAB_DIR/qemu-killed"
        on "$1" kill -CONT "$daemon"
    } &>/dev/null &
}

await_qemu_killed() { lab_wait 5 "a QEMU of $1 to be killed" test -e "$LAB_DIR/qemu-killed"; }

# has_no_qemu HOST GUEST: a prestarted one has no disk open.
has_no_qemu() { [[ -z $(on "$1" find /proc -maxdepth 3 -lname "/vmfs/*/vms/$2/*" 2>/dev/null) ]]; }

# forget_crashes HOST: so that a later failover is told as a new alarm.
forget_crashes() {
    on "$1" botella alarm ack guest.restarted &>/dev/null || :
    [[ ! -e $told_dir/told-hook ]] || told_mark
}

# A host that reboots before it is declared dead keeps its run records until botellad frees them.
moves_are_settled() {
    [[ -z $(on "$1" sh -c 'ls /vmfs/*/.moves/*.json' 2>/dev/null) ]] &&
        on "$1" botella lock ls --json |
        jq -e 'all(.[].guests[]; .wanted == "running" or .owner.alive != true)' >/dev/null
}

await_moves() { lab_wait 120 "interrupted moves to be settled" moves_are_settled "$1"; }

has_no_copies() {
    on "$1" botella list --refresh --json | jq -e 'all(.copy_of == null)' >/dev/null &&
        ! on "$1" ip -o link show | grep -q ': drill'
}

await_no_copies() { lab_wait 180 "the test copies to be deleted" has_no_copies "$1"; }

has_failed_over() {
    on "$1" botella list --json | jq -e --arg dead "$2" \
        'all(.host != $dead and (.wanted == "running") == (.state == "running")) and
        ([.[] | select(.name | IN($ARGS.positional[])).state] == [$ARGS.positional[] | "running"])
        ' --args "${@:3}" >/dev/null
}

# await_failover SURVIVOR DEAD GUEST...
await_failover() { lab_wait 120 "the guests of $2 to fail over" has_failed_over "$@"; }

# await_notices SURVIVOR GUEST...: of their restart.  Only the first site has a hook, from 0.5.0 on.
await_notices() {
    local name
    [[ $1 == h* && -e $told_dir/told-hook ]] || return 0
    for name in "${@:2}"; do told_of "guest.restarted .* $name [(]" || return; done
    on "$1" botella alarm ack guest.restarted || :
    told_mark
}

sees_all_alive() {
    on "$1" botella host ls --json | jq -e 'all(.self or .state == "alive")' >/dev/null
}

revive_host() {
    local host volume hosts volumes
    site_of "$1"
    if [[ $1 == h* ]]; then
        "$lab_sh" start "$1"
        node_firewall_open "$1" tcp 7420
    else
        lab_wait 20 "what is left of $1 to go" node_is_unplugged "$1"
        far_host_start "$1"
        cluster_start "$1"
    fi
    lab_wait 60 "the hosts to see each other" cluster_is_whole "${hosts[@]}"
    for volume in "${volumes[@]}"; do mount_volume "$volume" "$1"; done
    for host in "${hosts[@]}"; do lab_wait 60 "$host to see $1 alive" sees_all_alive "$host"; done
    for host in "${hosts[@]}"; do
        on "$host" botella host ls --json | jq -e 'any(.quarantined)' >/dev/null || continue
        on "$host" botella host release "$1"
    done
}

# guest_io HOST GUEST DISK COMMAND: the guest's QEMU runs a qemu-io command on the disk, and
# flushes.  Each guest has a second monitor on its host's loopback interface (qemu.args).
# The monitor's "write -z" aborts QEMU 7.2 on a disk with an I/O thread, so zeros are written
# asynchronously; an empty transaction waits for that.
guest_io() {
    local pid port device=/machine/peripheral/disk$3/virtio-backend
    pid=$(on "$1" botella show "$2" --json | jq -e .process.pid)
    port=$(on "$1" ss -Hltnp src 127.0.0.1 | awk -v pid="pid=$pid," '$0 ~ pid { print $4 }')
    # shellcheck disable=SC2016 # expanded on the host
    on "$1" bash -ec 'exec 3<>"/dev/tcp/${1/://}"
        printf "%s\n" "${@:2}" >&3
        grep -m 4 -E "^\{\"(return|error)\"" <&3' bash "$port" '{"execute": "qmp_capabilities"}' \
        "$(hmp_qemu_io "$device" "${4/#write -z/aio_write -z}")" \
        '{"execute": "transaction", "arguments": {"actions": []}}' \
        "$(hmp_qemu_io "$device" flush)" |
        awk '!/^\{"return": (""|\{\})\}/ { print; bad = 1 } END { exit bad || NR != 4 }'
}

hmp_qemu_io() {
    printf '{"execute": "human-monitor-command", "arguments": {"command-line": "%s"}}' \
        "qemu-io -d $1 \\\"$2\\\""
}

# start_writer HOST FILE COMMAND: a qemu-io runs the command, flushes and keeps the file open.
start_writer() {
    : >"$LAB_DIR/writer.log"
    # shellcheck disable=SC2016 # expanded on the host
    lab_spawn "$1" "$LAB_DIR/writer.log" sh -c 'echo $$ >/run/writer.pid; exec "$@"' sh \
        stdbuf -oL qemu-io -f raw -t none -c "$3" -c flush -c 'read 0 512' -c 'sleep 600000' "$2"
    lab_wait 60 "the writer" grep -q '^read 512' "$LAB_DIR/writer.log"
}

stop_writer() {
    local pid
    pid=$(on "$1" cat /run/writer.pid)
    on "$1" kill "$pid"
    lab_wait 60 "the end of the writer" on "$1" test ! -e "/proc/$pid"
}

# flip_bit FILE PERCENT: at that position, without changing the modification time.
flip_bit() {
    touch -r "$1" "$LAB_DIR/mtime"
    perl -0777 -e 'open F, "+<", $ARGV[0] or die; $_ = <F>;
        vec($_, length() * $ARGV[1] / 100, 8) ^= 1; seek F, 0, 0; print F' "$@"
    touch -r "$LAB_DIR/mtime" "$1"
}

# --- For printed scripts ---

fail() {
    echo "FAILED at line ${BASH_LINENO[-2]}: $*" >&2
    exit 1
}

# run N HOST COMMAND...: stores the output and the exit status as reply N.
run() {
    local status=0
    echo "$2# ${*:3}"
    on "${@:2}" >"$LAB_DIR/reply.$1" || status=$?
    echo $status >"$LAB_DIR/status.$1"
}

# exited N PATTERN
exited() {
    [[ $(<"$LAB_DIR/status.$1") =~ ^($2)$ ]] ||
        fail "exit status $(<"$LAB_DIR/status.$1"), expected $2"
}

reply() { jq -r "$2" "$LAB_DIR/reply.$1"; }
holds() { [[ $(reply "$@") == true ]] || fail "not true: $2: $(<"$LAB_DIR/reply.$1")"; }

# prints TEXT HOST SHELL-COMMAND: apart from the order of lines.
prints() {
    local found
    found=$(on "$2" sh -c "$3" | sort) || :
    [[ $found == "$(sort <<<"$1")" ]] || fail "$3 prints '$found', expected '$1'"
}
