#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs a command in its own mount, network, PID, IPC, UTS and cgroup namespaces, with a private
# /tmp, /var/tmp, /run, /dev/shm and cgroup tree.  Its processes, mounts and files end with it.
# This keeps tests apart; it is no security boundary.
#
#     sandbox.sh [--cpu-file FILE] [--weight N] COMMAND...
#
# FILE receives the CPU time of all processes, in microseconds.  On a busy machine, the command gets
# N shares of CPU time instead of one.
#
# Inside, BOTELLA_SANDBOX is the mount point of cgroup version 2, and `$BOTELLA_ONLINE COMMAND...`
# runs a download in the machine's network.  Without root or namespaces, the command runs as it is.
set -euo pipefail

# Prints "MOUNT-POINT GROUP" for each hierarchy that Botella uses.  In version 1, the new group is
# below ours, whose limits then still apply.  Version 2 has no controllers below a populated group.
cgroup_parents() {
    awk 'NR == FNR { split($0, f, ":"); own[f[2]] = f[3]; next }
        $3 == "cgroup2" && !seen[$2]++ { print $2, "/" }
        $3 == "cgroup" && $4 ~ /(^|,)(cpu|memory|pids|freezer)(,|$)/ && !seen[$2]++ {
            for (list in own) if (index("," $4 ",", "," list ",")) print $2, own[list]
        }' /proc/self/cgroup /proc/self/mounts
}

# mount_temporary FOLDER COMMAND...: what the command or the environment names below that folder,
# such as the source tree, stays visible.
mount_temporary() {
    local path new=/run/sandbox$1
    install -d -m 1777 "$new"
    while IFS= read -r path; do
        [[ -e $1/$path && ! -e $new/$path ]] || continue
        if [[ -d $1/$path ]]; then mkdir "$new/$path"; else touch "$new/$path"; fi
        mount --rbind "$1/$path" "$new/$path"
    done < <({ env && printf '%s\n' "${@:2}"; } | grep -aoP "(^|[=:])$1/\\K[^/:]+")
    mount --rbind "$new" "$1"
}

mount_run() {
    local resolver content
    resolver=$(realpath -m /etc/resolv.conf)
    [[ $resolver != /run/* ]] || content=$(cat "$resolver" || :)
    mount -t tmpfs -o mode=755 tmpfs /run
    mkdir -m 1777 /run/lock
    [[ $resolver != /run/* ]] || { mkdir -p "${resolver%/*}" && echo "$content" >"$resolver"; }
    printf '#!/bin/sh\nexec nsenter --net=/proc/1/fd/9 -- "$@"\n' >/run/online
    chmod 755 /run/online
    export BOTELLA_ONLINE=/run/online
}

# Process 1.  It reaps orphans while it waits, and holds the machine's network as descriptor 9.
init() {
    local point group
    while read -r point group; do
        mount --bind "$group" "$point"
        [[ -e $point/cgroup.controllers ]] || continue
        mkdir "$point/test"
        echo $$ >"$point/test/cgroup.procs"
        export BOTELLA_SANDBOX=$point
    done <"$private/cgroups"
    unset TMPDIR OLDPWD
    mount_run
    mount --mkdir --bind "$private" /run/sandbox
    mount_temporary /tmp "$@"
    mount_temporary /var/tmp "$@"
    umount -l /run/sandbox
    mount -t tmpfs tmpfs /dev/shm
    ip link set lo up
    "$@" 9<&-
    exit
}

make_cgroups() {
    local point parent group controller
    while read -r point parent; do
        group=$point${parent%/}/${private##*/}
        mkdir "$group" || return
        groups+=("$group")
        echo "$point $group" >>"$private/cgroups"
        if [[ -e $group/cgroup.controllers ]]; then
            unified=$group
            for controller in cpu memory pids; do
                echo "+$controller" >"$point/cgroup.subtree_control" || :
            done
        fi
        [[ ! -e $group/cpu.shares ]] || echo $((1024 * weight)) >"$group/cpu.shares"
        [[ ! -e $group/cpu.weight ]] || echo $((100 * weight)) >"$group/cpu.weight"
    done < <(cgroup_parents)
    [[ $unified ]]
}

clean_up() {
    local deadline=$((SECONDS + 60))
    set +e
    trap '' INT TERM HUP
    if [[ $unified ]]; then
        echo 1 >"$unified/cgroup.kill"
        sed -n 's/^usage_usec //p' "$unified/cpu.stat" >"$cpu_file"
    fi
    while ((${#groups[@]})) && ! find "${groups[@]}" -depth -type d -delete 2>/dev/null; do
        mapfile -t groups < <(find "${groups[@]}" -maxdepth 0 2>/dev/null)
        ((SECONDS < deadline)) || { echo "FAILED: processes remain in ${groups[*]}" && exit 1; }
        sleep 0.1
    done
    # The demo, the model and the torture test leave their evidence in a folder.
    if ((status == 1)) && [[ $(find "$private" -path "$private/*tmp/botella-*/*") ]]; then
        echo "The sandbox's /tmp and /var/tmp are kept in $private" >&2
    else
        rm -rf --one-file-system "$private"
    fi
}

if [[ ${1:-} == --init ]]; then
    private=$2
    init "${@:3}"
fi
cpu_file=/dev/null weight=1 groups=() unified='' status=0
[[ ${1:-} != --cpu-file ]] || { cpu_file=$2 && shift 2; }
[[ ${1:-} != --weight ]] || { weight=$2 && shift 2; }
(($#)) || { echo "usage: sandbox.sh [--cpu-file FILE] [--weight N] COMMAND..." >&2 && exit 2; }
namespaces=(unshare --mount --net --pid --ipc --uts --cgroup --fork --kill-child --mount-proc)
export BOTELLA_SANDBOX=''
{ ((EUID == 0)) && "${namespaces[@]}" ip link set lo up; } 2>/dev/null || exec "$@"

# LUN files must not be on a tmpfs, where reads can tear, and /tmp may be one.
private=$(mktemp -d "${TMPDIR:-/var/tmp}/sandbox.XXXXXX")
make_cgroups 2>/dev/null || { (clean_up) && exec "$@"; }
trap clean_up EXIT
(
    for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
    exec "${namespaces[@]}" "$BASH" "$0" --init "$private" "$@" 9</proc/self/ns/net
) || status=$?
(exit $status)
