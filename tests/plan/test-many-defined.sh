#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A failover and its retries ask the volume only about the failed host's guests, however many are
# defined.  Counts the calls in the debug logs.
# shellcheck source=tests/plan/three-hosts.sh
source "$(dirname "$0")/three-hosts.sh"
# shellcheck disable=SC2034 # for start_host
debug=yes
three_hosts many
defined=100

# between HOST FROM TO: the log from the first line with FROM to the first with TO.
between() { sed -n "/$2/,\${p;/$3/q}" "$dir/$1.log"; }
calls() { grep -c "call guest\.$1" || :; }

for guest in one two three retried; do define $guest; done
define down failover=off
for guest in one two three retried down; do expect 0 "" a start $guest; done
wait_until a failover plan
pids=$(for guest in one two three retried down; do qemu_of a $guest; done
    a volume show here --json | jq '.supervisor // empty, .pid')

echo "# a host fails while the others have many new guests to read, and one start is refused"
mkdir "$dir/b/here/new"
for ((n = 0; n < defined; n++)); do
    mkdir "$dir/b/here/new/idle$n"
    echo "name = idle$n" >"$dir/b/here/new/idle$n/guest.conf"
done
: >"$dir/b.log"
: >"$dir/c.log"
mv "$dir/b/here/new"/* "$dir/b/here/vms"
echo "failover.hosts = beta" >>"$dir/b/here/vms/retried/guest.conf"
sync "$dir/b/here/vms/retried/guest.conf"
kill_hard a
# shellcheck disable=SC2086 # a list of numbers
kill -9 $pids
for guest in one two three; do wait_until grep "guest $guest runs on gamma" "$dir"/[bc].log; done
wait_until grep "guest retried runs on beta" "$dir"/[bc].log
if grep -q "guest retried runs on" "$dir/b.log"; then rescuer=b; else rescuer=c; fi
between $rescuer "as planned" "guest retried runs on" >"$dir/rescuer"
between c "alpha: dead" "guest.state: .*: running" >"$dir/standby"
for log in rescuer standby; do
    [[ -s $dir/$log ]] || fail "the $log has logged no failover"
    lists=$(calls list <"$dir/$log") others=$(calls '[a-z]* idle' <"$dir/$log")
    echo "$log: $(calls "" <"$dir/$log") calls, $lists listings, $others about other guests"
    ((lists + others == 0)) || fail "the $log did background work during the failover"
done

echo "# all records are asked for before the first guest is started"
asked=$(between $rescuer "as planned" "to be started on" | calls 'show [otr]')
((asked == 4)) || fail "$asked records were read side by side, not 4"

echo "# afterwards the new guests are read, and a guest that stays down costs no listing each time"
wait_until holds "length == $defined + 5" c list
wait_until has_alarm $rescuer "guest down is down"
echo "reads of $defined new guests by two hosts: $(cat "$dir"/[bc].log | calls 'describe idle')"
: >"$dir/$rescuer.log"
is_followed() { (($(calls 'show down' <"$dir/$rescuer.log") >= 5)); }
wait_until is_followed
(($(calls list <"$dir/$rescuer.log") < 3)) || fail "the volume is listed again and again"
expect 0 "" b set down failover=restart
wait_until runs_on c down gamma
echo ok
