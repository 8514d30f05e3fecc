# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Hosts h1, h2, ... on one file-backed volume, in a network namespace of their own; source it first.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cli/mounts.sh"
need jq ip nft qemu-system-x86_64
own_network

declare -A build_of # the build tree of a host that does not run this one
declare -A launcher_of # a command that executes a host's botellad

address() { echo "127.0.86.${1#h}"; }
# on HOST ARGUMENT...: botella on that host.
on() { "${build_of[$1]:-$builddir}/cli/botella" "${@:2}" --root "$dir/$1"; }

# QEMUs and hooks outlive botellad; each has this test's folder on its command line.
at_end() {
    local process host
    for host in h1 h2 h3; do # first, or they would restart the QEMUs
        [[ -z ${running[$host]:-} ]] || kill_hard $host
    done
    for process in /proc/[0-9]*; do
        [[ $process/ns/net -ef /proc/$$/ns/net ]] &&
            grep -qsF -f <(echo "$dir/") "$process/cmdline" &&
            kill -9 "${process#/proc/}" 2>/dev/null
    done
    tail -n 5 "$dir"/h?/var/lib/botella/log/*.qemu.log >"$dir/guests.log" 2>/dev/null
    sleep 0.2
    find /sys/fs/cgroup -depth -type d -path "*/botella-migration-$$*" -delete 2>/dev/null
}

start_daemon() {
    local build=${build_of[$1]:-$builddir} program
    program=$build/daemon/botellad
    [[ -x $program ]] || program=$build/cli/botellad
    BOTELLA_CGROUP=botella-migration-$$/$1 ${launcher_of[$1]:+"${launcher_of[$1]}"} "$program" \
        --root "$dir/$1" --stderr >>"$dir/$1.log" 2>&1 &
    running[$1]=$!
    wait_until on "$1" status
    chmod 755 "$dir/$1"
}

mount_options() { :; } # a test may print more, each after a comma

# mount_volume HOST [LABEL]: "here", or the volume on $dir/LABEL.lun.
mount_volume() {
    local root=$dir/$1 label=${2:-here} uuid
    uuid=$(sed -n 's/^uuid = //p' "$root/etc/botella/botella.conf")
    mkdir -p "$root/$label"
    "${build_of[$1]:-$builddir}/mount.botella" "$dir/${2:+$2.}lun" "$root/$label" -F \
        -o "host=$1,hostid=$uuid,zone=here,run-dir=$root/run/botella$(mount_options)" \
        2>>"$dir/$1-mount.log" &
    running[$1-mount${2:+-$2}]=$!
    wait_until mountpoint -q "$root/$label"
}

# is_ready HOST COUNT: it has the volume, and channels to the other hosts.
is_ready() {
    on "$1" volume ls --json | jq -e 'length == 1' &&
        on "$1" status --json |
        jq -e --argjson n "$2" '[.hosts[] | select(.self or .channel == "up")] | length == $n'
}

add_host() {
    on "$1" join "$(on h1 join --token --zone here 2>/dev/null)" --name "$1" \
        --address "$(address "$1")" --listen "$(address "$1")" >/dev/null
    mkdir -p "$dir/$1/run/botella" # the same machine: it need not try KVM again
    cp "$dir/h1/run/botella/accel" "$dir/$1/run/botella" 2>/dev/null || :
    start_daemon "$1"
}

# make_hosts NAME COUNT
make_hosts() {
    local n
    begin "$1"
    chmod 755 "$dir" # QEMU is not root
    truncate -s "${lun_size:-2G}" "$dir/lun"
    # The oldest release among the hosts has made the volume.
    "${build_of[h1]:-${build_of[h2]:-$builddir}}/mkfs.botella" -q -L here --zone here "$dir/lun"
    on h1 init bottle --name h1 --address "$(address h1)" --listen "$(address h1)" \
        --zone here >/dev/null
    start_daemon h1
    for ((n = 2; n <= $2; n++)); do add_host "h$n"; done
    for ((n = 1; n <= $2; n++)); do mount_volume "h$n"; done
    for ((n = 1; n <= $2; n++)); do wait_until is_ready "h$n" "$2"; done
}

# Without corosync a lock moves with the heartbeats, which on a busy machine takes longer than a
# destination waits for its volume.  So every host reads the guests' folders beforehand.
settle_locks() { wait_until read_folders; }
read_folders() { cat "$dir"/h?/here/vms/*/guest.conf; }

# make_guest HOST NAME [KEY=VALUE...]: a running guest without an operating system.
make_guest() {
    local memory=(memory=32M)
    [[ $* != *memory=* ]] || memory=()
    expect 0 "" on "$1" create "$2" "${memory[@]}" display=none "${@:3}" --disk 4M
    expect 0 "" on "$1" start "$2"
    settle_locks
}

# runs_on HOST GUEST: by that host's own record of its QEMU.
runs_on() { jq -e '.state == "running"' "$dir/$1/run/botella/guests/$2/state.json" &>/dev/null; }
must_run_on() { runs_on "$@" || fail "guest $2 does not run on $1"; }

# power_cut HOST: its botellad, its mount and its guests die at once.
power_cut() {
    local host=$1 qemus
    mapfile -t qemus < <(jq '.pid | select(. > 0)' "$dir/$host"/run/botella/guests/*/state.json)
    # shellcheck disable=SC2046 # a list of process IDs
    kill -9 "${running[$host]}" "${running[$host-mount]}" "${qemus[@]}" \
        $(ps -o pid= --ppid "${running[$host-mount]}")
    kill_hard "$host"
    kill_hard "$host-mount"
    umount -l "$dir/$host/here"
    rm -rf "$dir/$host/run/botella/guests"
} 2>/dev/null

# block HOST drop|reject: its migration ports.
block() {
    nft -f - <<RULES
table ip blocked {
    chain input {
        type filter hook input priority 0
        ip daddr $(address "$1") tcp dport 7422-7453 $2
    }
}
RULES
}
unblock() { nft delete table ip blocked; }

# result FILTER: holds for the JSON that the last `expect` has printed.
result() { jq -e "$1" "$dir/last.out" >/dev/null || fail "not true of the result: $1"; }
