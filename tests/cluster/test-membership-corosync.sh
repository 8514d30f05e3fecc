#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Three real corosyncs, each in namespaces of its own on a bridge, with the configuration that we write: joining, hints,
# kill -9 of one, its restart, kill -9 of a member, a stopped corosync.  Leaves nothing behind.
# shellcheck source=tests/cluster/namespaces.sh
. "${srcdir:-.}/tests/cluster/namespaces.sh"

member=${builddir:-.}/tests/cluster/corosync-member
declare -A input

member_start() {
    local host=$1 fd
    rm -f "$dir/$host.in"
    mkfifo "$dir/$host.in"
    inside_exec "$host" "$member" <"$dir/$host.in" >>"$dir/$host.out" 2>"$dir/$host.err" &
    running[$host]=$!
    exec {fd}>"$dir/$host.in"
    input[$host]=$fd
}

hosts_make

echo "# configuration"
"$member" conf "$dir/n1.d/etc" n1=10.99.0.1 n2=10.99.0.2 n3=10.99.0.3
[[ $(stat -c %a "$dir/n1.d/etc/authkey") == 400 ]]
for host in n2 n3; do cp -p "$dir/n1.d/etc/"* "$dir/$host.d/etc/"; done

echo "# a member without corosync waits for it"
member_start n1
corosync_start n1
wait_for "$dir/n1.out" '^up$'
wait_for "$dir/n1.out" '^joined 1$'

echo "# all join"
for host in n2 n3; do corosync_start "$host"; member_start "$host"; done
for host in "${hosts[@]}"; do
    for id in 1 2 3; do wait_for "$dir/$host.out" "^joined $id\$"; done
done

echo "# hints reach all"
echo "lock.wanted 42" >&"${input[n2]}"
for host in "${hosts[@]}"; do wait_for "$dir/$host.out" '^hint 2: lock.wanted 42$'; done

echo "# a member dies: its host is in the ring still"
kill_hard n3
wait_for "$dir/n1.out" '^left 3: its botellad died$'
member_start n3
wait_for "$dir/n1.out" '^joined 3$' 2

echo "# kill -9 of a corosync"
kill_hard corosync-n3
wait_for "$dir/n3.out" '^down$'
for host in n1 n2; do wait_for "$dir/$host.out" '^left 3: the host has left the ring$'; done
! grep -q '^left' "$dir/n3.out" || fail "without corosync nobody is known to have left"
echo "nobody hears this" >&"${input[n3]}"
wait_for "$dir/n3.out" '^not sent: '
echo "the others go on" >&"${input[n1]}"
wait_for "$dir/n2.out" '^hint 1: the others go on$'

echo "# and its restart"
corosync_start n3
wait_for "$dir/n3.out" '^up$' 3
for host in n1 n2; do wait_for "$dir/$host.out" '^joined 3$' 3; done
wait_for "$dir/n3.out" '^joined 1$' 3
echo "back again" >&"${input[n3]}"
for host in "${hosts[@]}"; do wait_for "$dir/$host.out" '^hint 3: back again$'; done
! grep -q 'nobody hears' "$dir"/*.out || fail "a hint outlived its corosync"

echo "# a stopped corosync holds nobody up but itself"
kill -STOP "${running[corosync-n2]}"
wait_for "$dir/n1.out" '^left 2: the host has left the ring$'
kill -CONT "${running[corosync-n2]}"
wait_for "$dir/n1.out" '^joined 2$' 2

echo "# members leave cleanly"
echo "quit" >&"${input[n2]}"
wait "${running[n2]}"
unset "running[n2]"
wait_for "$dir/n1.out" '^left 2: left$'
echo "ok"
