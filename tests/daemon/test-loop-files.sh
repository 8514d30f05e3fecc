#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Traces the loops of three botellads: they touch no file on a disk, and wait for no program.
source "$(dirname "$0")/../rig/rig.sh"
need strace setpriv
strace -o /dev/null true || skip "cannot trace"

# Without -f, strace follows only the main thread.  $3 is the value of --root.
traced() {
    exec strace -D -y -s 0 -o "$3.trace" -e trace=%file,%desc,%process,clock_nanosleep "$@"
}
launcher_of=([a]=traced [b]=traced [c]=traced)

# Prints the calls after start-up that may block.  Passing a descriptor on does not, and the
# kernel keeps mount points and the folders above the run directory in memory.
blocking_calls() {
    RUN=$dir/$1/run perl -ne '
        $looping ||= /^epoll_p?wait/ or next;
        $files++ if /^openat/;
        s/AT_FDCWD<[^>]*>//g;
        next if /^(sendmsg|fcntl|mount_setattr)\(|^close\(.*\.log>/;
        my @paths = grep { !m{^/(proc/|sys/|dev/|memfd:)|^\Q$ENV{RUN}\E(/|$)} &&
            index($ENV{RUN}, "$_/") != 0 && $_ ne $ENV{BOTELLA_RESULT_LOG} } m{["<](/[^">]*)}g;
        print if @paths || /VFORK|^vfork|^clock_nanosleep|^wait(4|id)\((?!.*WNOHANG)/;
        END { print "nothing was traced\n" unless $files }' "$dir/$1.trace"
}

each() {
    local words
    while read -ra words; do expect 0 "" "${words[@]}"; done
}

ip link add lan type bridge
cluster bottle a=alpha b=beta --zone here
add_host c=gamma --standby --zone here,other
volume here a b c
for host in a b c; do wait_until sees_alive $host 2; done
volume cold a
wait_until a volume show cold
printf 'allow.here.bridge = %s\n' lan >"$dir/c/etc/botella/guest-policy.conf"
install -m 600 /dev/stdin "$dir/a/etc/botella/directory.credentials" <<<$'user = u\npassword = p'
for host in a b; do
    install /dev/stdin "$dir/$host/etc/botella/maintenance-hook" <<<'#!/bin/sh'
done
mkdir "$dir/backups"
truncate -s 1M "$dir/raw.img" "$dir/cd.iso"
printf '\1CD001\1' | dd of="$dir/cd.iso" bs=32K seek=1 conv=notrunc status=none

echo "# an idle host builds its report a few times a second, and not once for each part"
reports_built() { grep -c '^openat.*ksm/pages_sharing' "$dir/c.trace"; }
builds_few_reports() {
    local before built
    before=$(reports_built)
    sleep 3
    built=$(($(reports_built) - before))
    ((built > 0 && built <= 30))
}
wait_until builds_few_reports

echo "# guests, backups and hosts"
each <<LIST
a create traced memory=32M nic.0.network=lan --disk 1M --volume here
a iso add $dir/cd.iso --volume here
a snapshot create traced first
a clone traced base
a template base
a create copy --from base
a rename copy other
a move other cold
a export other $dir/other.qcow2
a delete other --yes
a undelete other
a import $dir/raw.img --volume here
a rollback traced first --yes
a show traced
a start traced
a pause traced
a resume traced
a disk add traced 1M
a disk grow traced 1 2M
a screenshot traced $dir/screen.png
a backup run traced --to $dir/backups
a job create nightly schedule=manual guests=traced to=$dir/backups
a job run nightly
a migrate traced beta
a host rolling beta --hook
a host capacity alpha 4G
a host capacity alpha
a host renew
b host renew
a alarm set hook=/bin/true
a alarm test
a volume scrub here
a failover rehearse --timeout 1s
LIST
expect 0 "" a task show "$(a tasks --json | jq -r '.tasks[0].id')"
kill -HUP "${running[a]}"
wait_until grep -q "is not newer" "$dir/a.log"

echo "# users"
expect 0 "" a grant add nogroup viewer --cluster
as_nobody() { setpriv --reuid nobody --regid nogroup --clear-groups "$@"; }
as_nobody socat -t 120 - "UNIX:$dir/a/run/botella/users.sock" <<<'{"id":1,"call":"guest.list"}' |
    jq -e .result >/dev/null
! a login nobody <<<wrong || fail "a wrong password was accepted"
expect 0 "" a token create robot
expect 0 "" a directory set example.org ldaps://127.0.85.9
expect 1 "cannot check" a directory check
expect 0 "" a directory rm

echo "# a crash and a failover"
wait_until state_is a traced running alpha
pid=$(qemu_of a traced)
kill -9 "$pid"
wait_until jq -e ".pid > 0 and .pid != $pid and .state == \"running\"" \
    "$dir/a/run/botella/guests/traced/state.json"
wait_until holds 'any(.hosts[].guests[]; .prestarted)' a failover plan
pid=$(qemu_of a traced)
kill_daemons a here
kill -9 "$pid"
wait_until state_is c traced running gamma
expect 0 "" c stop traced

echo "# every call of the verb table, whatever its answer"
"$builddir/tests/access/dump-calls" |
    jq -c 'map(select(.call != "host.leave")) |
        to_entries[] | {id: .key, call: .value.call, args: .value.args}' |
    socat -t 20 - "UNIX:$dir/c/run/botella/botellad.sock" >"$dir/answers"
(($(grep -c '"result"' "$dir/answers") > 20)) || fail "too few calls were answered"

found=$(for host in a b c; do blocking_calls $host; done | sort | uniq -c)
[[ -z $found ]] || fail "on the loop:"$'\n'"$found"
echo ok
