#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Ten hosts run `botella join` at once, and their real corosyncs form one ring with the first host.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/cluster/namespaces.sh
source "$(dirname "$0")/../cluster/namespaces.sh"

hosts=(n{1..11})
declare -A token
started=()

root() { echo "$dir/$1.d/root"; }
on() { inside "$1" "${builddir:-.}/cli/botella" "${@:2}" --root "$(root "$1")"; }
ring_has() { [[ $(on "$1" status --json | jq '[.hosts[] | select(.in_ring)] | length') == "$2" ]]; }

# What systemd does at the end of a join.  Real-time corosyncs would starve a small machine.
start() {
    local other
    for other in "${started[@]}"; do
        [[ $(inside "$other" corosync-cmapctl nodelist.) == *"name (str) = $1"$'\n'* ]] ||
            fail "$1 starts corosync before that of $other knows it"
        grep -q "name: $other\$" "$dir/$1.d/etc/corosync.conf" || fail "$1 does not know $other"
    done
    install -D "$(root n1)/run/botella/accel" "$(root "$1")/run/botella/accel" 2>/dev/null || :
    inside_exec "$1" prlimit --rtprio=0 setpriv --bounding-set -sys_nice corosync -f \
        >>"$dir/$1.log" 2>&1 &
    running["corosync-$1"]=$!
    inside_exec "$1" "${builddir:-.}/daemon/botellad" --root "$(root "$1")" --stderr \
        >>"$dir/$1.log" 2>&1 &
    running["botellad-$1"]=$!
    started+=("$1")
}

hosts_make
for host in "${hosts[@]}"; do
    mkdir -p "$(root "$host")/etc"
    ln -s "$dir/$host.d/etc" "$(root "$host")/etc/corosync"
done
on n1 init many >/dev/null
start n1
wait_until ring_has n1 1
for host in "${hosts[@]:1}"; do token[$host]=$(on n1 join --token 2>/dev/null); done

for host in "${hosts[@]:1}"; do
    inside_exec "$host" "${builddir:-.}/cli/botella" join - --root "$(root "$host")" \
        <<<"${token[$host]}" >"$dir/$host.out" 2>&1 &
    running[$host]=$!
done
while ((${#started[@]} < ${#hosts[@]})); do
    sleep 0.2
    for host in "${hosts[@]:1}"; do
        [[ -n ${running[$host]:-} && ! -e /proc/${running[$host]} ]] || continue
        wait "${running[$host]}" || fail "$host: $(<"$dir/$host.out")"
        unset "running[$host]"
        ! grep Warning "$dir/$host.out" || fail "$host has given up waiting"
        echo "$host has joined after $SECONDS s"
        start "$host"
    done
done
for host in "${hosts[@]}"; do wait_until ring_has "$host" ${#hosts[@]}; done
