#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest writes each record to a disk on one volume, and then to a disk on the other.  So in any
# snapshot or clone of one instant, the first disk has as many records as the second, or one more.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/linux.sh"
source "$srcdir/tests/devices/tiers.sh"
cluster bottle a b
volume one a b --size 1G
volume two a b --size 1G
g=web

count() {
    perl -e 'my $n = 0;
        READ: while (sysread STDIN, my $data, 1 << 20) {
            for (my $at = 0; $at < length $data; $at += 4096, $n++) {
                my ($magic, $number) = unpack "\@$at Q< Q<", $data;
                last READ if !$magic || $number != $n;
            }
        }
        print "$n\n"' <"$1"
} 2>/dev/null
last_record() { console | awk '$1 == "record" && NF == 4 { n = $2 } END { print n + 0 }'; }
passed() { (($(last_record) >= $1)); }
writes() { wait_until passed $(($(last_record) + 10)); }
# is_instant LEAST [SNAPSHOT]
is_instant() {
    local first second
    first=$(count "$(image 0 "${2:-}")" || :) second=$(count "$(image 1 "${2:-}")" || :)
    ((second >= $1 && (first == second || first == second + 1))) ||
        fail "$g ${2:-}: the disks have $first and $second records; $1 were acknowledged"
}
# On the guest's own host: no other can read a running guest's disk.
is_complete() {
    local n least file
    writes
    least=$(last_record)
    for n in 0 1; do
        file=$(image $n)
        (($(count "$dir/a/${file#"$dir"/b/}" || :) >= least)) || fail "disk $n has lost records"
    done
}

expect 0 "" a create web --volume one memory=128M boot.kernel=vmlinuz boot.initrd=initrd.gz \
    "boot.append=console=ttyS0 quiet no_timer_check panic=-1 guest.pause_ms=5 \
guest.second=/dev/vdb" \
    failover.limit=0 disk.0.backend=file --disk 256M
expect 0 "" a disk add web 256M --on two
expect 0 "" a set web disk.1.backend=vhost-user
guest_image_make "$dir/a/one/vms/web"
expect 0 "" a start web --on a
writes

echo "# snapshots and a clone"
for name in s{1..5}; do
    least=$(last_record)
    echo "# paused for $(get '.held_ns / 1e6 | round' b snapshot create web "$name") ms"
    is_instant "$least" "$name"
done
expect 0 "" b clone web twin
g=twin is_instant "$least"
expect 0 "" a pause web
expect 0 "" a snapshot create web paused
is "$(shown .state)" paused
expect 0 "" a resume web
expect 3 "shut it down first" b rollback web s1 --yes

pid=$(shown .process.pid)
for place in journal paused part taken resumed end; do
    echo "# botellad is killed at $place"
    stop_at "snapshot.$place" snapshot create web half
    crash daemon
    come_back daemon
    wait_until is_settled
    writes
    is "$(shown .process.pid) $(listed)" "$pid s1 s2 s3 s4 s5 paused"
done

echo "# moves with the snapshots, by both backends"
sum_of() { dd if="$(image "$1" s3)" iflag=direct bs=4M status=none | cksum; }
sums() { sum_of 0 && sum_of 1 && parts 0 && parts 1; }
before=$(sums)
for words in "disk move web 0 two" "disk move web 1 one" "move web two" "disk move web 1 one"; do
    # shellcheck disable=SC2086 # several words
    applies live a $words
    echo "# $words: paused for $(jq .downtime_ms "$dir/last.out") ms"
    is_complete
    is "$(sums)" "$before"
done
for place in copy paused committed pivot; do
    echo "# botellad is killed at $place of a move"
    [[ $(image 0) == "$dir/b/one/"* ]] && to=two || to=one
    stop_at "move.$place" disk move web 0 "$to"
    crash daemon
    come_back daemon
    wait_until is_settled
    is_complete
    is "$(shown .process.pid) $(sums)" "$pid $before"
done

echo "# the host dies between two parts"
stop_at snapshot.part snapshot create web half
crash host
asked=b
wait_until has_field .host b
wait_until is_settled
wait_until has_field .state running
is "$(sums)" "$before"
expect 0 "" b stop web
expect 0 "" b rollback web s3 --yes
for n in 0 1; do cmp "$(image $n)" "$(image $n s3)" || fail "disk $n was not rolled back"; done
