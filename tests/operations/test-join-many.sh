#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Ten hosts run `botella join` at once, and their real corosyncs form one ring with the first host.
source "$(dirname "$0")/../rig/rig.sh"
need corosync

hosts=(n{1..11})
declare -A token
started=()

ring_has() { [[ $(on "$1" status --json | jq '[.hosts[] | select(.in_ring)] | length') == "$2" ]]; }

# What systemd does at the end of a join.
start() {
    local other
    for other in "${started[@]}"; do
        [[ $(within "$other" corosync-cmapctl nodelist.) == *"name (str) = $1"$'\n'* ]] ||
            fail "$1 starts corosync before that of $other knows it"
        grep -q "name: $other\$" "$dir/$1/etc/corosync/corosync.conf" ||
            fail "$1 does not know $other"
    done
    start_corosync "$1"
    start_daemon "$1"
    started+=("$1")
}

add_bridges lan
for host in "${hosts[@]}"; do
    own_namespaces "$host"
    plug "$host" eth0 lan "10.99.0.${host#n}"
done
on n1 init many >/dev/null
start n1
wait_until ring_has n1 1
for host in "${hosts[@]:1}"; do token[$host]=$(on n1 join --token 2>/dev/null); done

for host in "${hosts[@]:1}"; do
    on "$host" join - <<<"${token[$host]}" >"$dir/$host.out" 2>&1 &
    running[join-$host]=$!
done
while ((${#started[@]} < ${#hosts[@]})); do
    sleep 0.2
    for host in "${hosts[@]:1}"; do
        [[ -n ${running[join-$host]:-} && ! -e /proc/${running[join-$host]} ]] || continue
        wait "${running[join-$host]}" || fail "$host: $(<"$dir/$host.out")"
        unset "running[join-$host]"
        ! grep Warning "$dir/$host.out" || fail "$host has given up waiting"
        echo "$host has joined after $SECONDS s"
        start "$host"
    done
done
for host in "${hosts[@]}"; do wait_until ring_has "$host" ${#hosts[@]}; done
