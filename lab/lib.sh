# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# What the parts of the lab share: where things are, holders, cgroups, running a command on a host.
#
# A lab host is a set of namespaces (network, mount, process, UTS, IPC) kept by one process, its holder, which is process 1 in
# there: killing it kills everything on that host at once, as pulling the power would.  Everything that the lab starts
# is in the cgroup tree "botella-lab" (the name of the state folder), and every mount, link and firewall rule it makes lives in a
# holder's namespaces.  So whatever is left of a lab whose script died is: that cgroup tree (also in version 1 hierarchies, where
# botellad puts guests), the two folders below, and empty folders that it made to mount on.
#
#       net     bridges btl-lan (cluster, migration, guests) and btl-san (storage); sees everything, has no daemons
#       array   the disk array on btl-san
#       h1...   the hosts, on both

: "${LAB_DIR:=/run/botella-lab}"            # state: pids, addresses, folders of the hosts; below /run, named botella-...
: "${LAB_DATA:=/var/tmp/botella-lab}"       # the array's disk image
: "${LAB_CACHE:=${XDG_CACHE_HOME:-/var/cache}/botella}"     # Debian's kernel package, unpacked
lab_top=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
: "${LAB_BUILD:=$lab_top/build}"

readonly LAB_DIRS_MADE=/var/cache/botella-lab.dirs  # folders to mount on that labs have made
readonly LAB_IN_USE=/var/cache                      # each lab holds a shared lock on it
readonly LAN_PREFIX=10.77.2 SAN_PREFIX=10.77.1
readonly LAN_OBSERVER=$LAN_PREFIX.1 SAN_OBSERVER=$SAN_PREFIX.254 ARRAY_ADDRESS=$SAN_PREFIX.1 GUEST_ADDRESS=$LAN_PREFIX.100
readonly TARGET_IQN=iqn.2026-11.lab:array

lab_die() {
    lab_died=$*
    echo "lab: $*" >&2
    exit 1
}
lab_say() { [[ -n ${LAB_QUIET:-} ]] || echo "lab: $*" >&2; }

# The cgroup version 2 hierarchy: Debian mounts it at /sys/fs/cgroup, machines with the old layout below it.
lab_cgroup_root() {
    local mount
    mount=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts)
    [[ -n $mount ]] || lab_die "no cgroup2 hierarchy is mounted"
    echo "$mount/${LAB_DIR##*/}"
}

# Cgroup trees of this lab in version 1 hierarchies.
lab_cgroup_v1_trees() {
    awk '$3 == "cgroup" { print $2 }' /proc/self/mounts | while read -r mount; do
        [[ ! -d $mount/${LAB_DIR##*/} ]] || echo "$mount/${LAB_DIR##*/}"
    done
}

# With this lab down: whether another one runs, also in a test's sandbox, which hides its state folder and cgroups.
lab_others_run() { ! flock --nonblock "$LAB_IN_USE" true; }

# When a process began, in ticks: with its id that is nobody else.
lab_started() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d ' ' -f 20; }
# lab_owner_lives FILE: whether the process named in it (see lab_claim) is there, and not this one.
lab_owner_lives() {
    local pid started
    { read -r pid started <"$1"; } 2>/dev/null || return 1
    [[ $pid != "$$" && $(lab_started "$pid") == "$started" ]]
}

# lab_locked FOLDER COMMAND...: runs it while no other lab's script does so with that folder.  What it starts must end with it.
lab_locked() {
    local lock status=0
    exec {lock}<"$1"
    flock "$lock"
    "${@:2}" || status=$?
    exec {lock}<&-
    return $status
}

# Holder's process id of a node (net, array, h1 ...).
lab_pid() {
    local pid
    pid=$(cat "$LAB_DIR/$1/pid" 2>/dev/null) || return 1
    # A process id can be reused: the holder is the one in our cgroup.
    grep -qx "$pid" "$(lab_cgroup_root)/$1/cgroup.procs" 2>/dev/null || return 1
    echo "$pid"
}

lab_alive() { lab_pid "$1" >/dev/null; }

# lab_is_guest PID [GUEST]: whether it is the QEMU of a guest, or of that one.  botellad's trials and queries of QEMU are not, and neither
# is a standby's QEMU that waits for a failover, and so has no CPU yet.  Does not fork.
lab_is_guest() {
    local words=() file name
    mapfile -d '' words 2>/dev/null <"/proc/$1/cmdline" || return 1
    [[ ${words[*]} == *" -name guest=${2:+$2,}"* ]] || return 1
    [[ ${words[*]} == *id=qmp,fd=+([0-9]),server=on,wait=on* ]] || return 0
    for file in "/proc/$1"/task/*/comm; do
        ! read -r name 2>/dev/null <"$file" || [[ $name != *CPU* ]] || return 0
    done
    return 1
}

lab_processes() { find "$(lab_cgroup_root)/$1" -name cgroup.procs -exec cat {} + 2>/dev/null; }

# lab_guests NODE [GUEST]: the process ids of its guests, or of that one.
lab_guests() {
    local pid
    while read -r pid; do
        ! lab_is_guest "$pid" "${2:-}" || echo "$pid"
    done < <(lab_processes "$1")
}
lab_has_no_guest() { [[ -z $(lab_guests "$@") ]]; }

# lab_programs NODE TEXT: the ids of its processes with TEXT in their command line, without prestarted QEMUs.  To look for guests, use
# lab_guests.
lab_programs() {
    local pid line
    while read -r pid; do
        line=$({ tr '\0' ' ' <"/proc/$pid/cmdline"; } 2>/dev/null) || continue
        [[ $line == *"$2"* ]] || continue
        [[ $line == *" -name guest="* ]] && ! lab_is_guest "$pid" || echo "$pid"
    done < <(lab_processes "$1")
}
lab_runs() { [[ -n $(lab_programs "$@") ]]; }

# lab_on NODE COMMAND...: runs it in the node's namespaces and cgroup; waits for it.  A node must not arm the machine's watchdog.
lab_on() {
    local node=$1 pid
    shift
    pid=$(lab_pid "$node") || lab_die "$node is not running"
    (
        echo "$BASHPID" >"$(lab_cgroup_root)/$node/cgroup.procs"
        [[ -w /dev/kvm ]] || : "${BOTELLA_ACCEL:=tcg}"
        exec nsenter -t "$pid" -m -n -p -u -i -- env -i BOTELLA_ACCEL="${BOTELLA_ACCEL-}" \
            BOTELLA_RESULT_LOG="${BOTELLA_RESULT_LOG-}" BOTELLA_WATCHDOG=off \
            PATH="$LAB_DIR/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" \
            HOME=/root TERM="${TERM:-dumb}" LANG=C.UTF-8 LAB_HOST="$node" "$@"
    )
}

# In a subshell that is about to become something that stays: what the caller has open, a lock perhaps, is none of its business.
lab_close_inherited() {
    local fd
    for fd in /proc/"$BASHPID"/fd/*; do
        fd=${fd##*/}
        ((fd <= 2)) || eval "exec $fd>&-"
    done
}

# lab_net_on NODE COMMAND...: in its network namespace only.
lab_net_on() {
    local pid
    pid=$(lab_pid "$1") || lab_die "$1 is not running"
    nsenter -t "$pid" -n -- "${@:2}"
}

# lab_spawn NODE LOG COMMAND...: starts a daemon there, detached; its output goes to LOG (on our side).
lab_spawn() {
    local node=$1 log=$2
    shift 2
    (
        lab_close_inherited
        lab_on "$node" setsid "$@"
    ) >>"$log" 2>&1 </dev/null &
    disown
}

# lab_wait SECONDS WHAT COMMAND...: until COMMAND succeeds.  Emulated hosts multiply the times by lab_slowness, up to 9.
lab_wait() {
    local deadline=$((SECONDS + $1 * ${lab_slowness:-1})) what=$2
    shift 2
    until "$@"; do
        ((SECONDS < deadline)) || { echo "lab: gave up waiting for $what" >&2; return 1; }
        sleep "0.${lab_slowness:-1}"
    done
}

lab_hosts() {
    local dir
    for dir in "$LAB_DIR"/h[0-9] "$LAB_DIR"/h[0-9][0-9]; do
        [[ -d $dir ]] && basename "$dir"
    done
    return 0
}
