#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Backups wait through an outage of their target; listings and job tests do not.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/jobs/servers.sh"
PATH=$PATH:/usr/sbin:/sbin
need ss pgrep openssl sshd
prepare_servers
cluster bottle a --zone here
volume here a --size 1G
guests=$dir/a/here/vms
for guest in db web; do
    a create $guest memory=64M --disk 64M >/dev/null
    dd if=/dev/urandom of="$guests/$guest/disk0.img" bs=1M count=10 conv=notrunc,fsync status=none
done
start_sftp
target=("$base" --credentials "$credentials")

retries() { grep -c 'retrying for' "$dir/a.log" || true; }
retries_exceed() { (($(retries) > $1)); }
waits_or_has_ended() { retries_exceed "$1" || ! kill -0 "$client"; }

echo "# the server restarts during a run"
a backup run db web --to "${target[@]}" --bwlimit 2M >"$dir/run.log" 2>&1 &
client=$!
wait_until compgen -G "$data/default/*/data/*/*.pack"
stop_server
wait_until waits_or_has_ended 1
start_sftp
wait $client || fail "the run did not survive the outage"
! grep 'first attempt failed' "$dir/run.log" || fail "a guest was started over"
is "$(find "$data" -name '*.partial')" ''
for guest in db web; do
    expect 0 "" a restore $guest --from "${target[@]}" --as $guest-2
    cmp "$guests"/$guest{,-2}/disk0.img
done

echo "# what does not wait"
stop_server
before=$(retries)
a job create nightly schedule=manual guests=db "to=$base" "credentials=$credentials" \
    retry-for=10min >/dev/null
expect 1 unreachable a backup ls --from "${target[@]}"
expect 1 unreachable a job test nightly
expect 1 unreachable a backup verify --from "${target[@]}" --retry-for 0
expect 2 15min a backup run db --to "${target[@]}" --retry-for 1h
expect 2 15min a job set nightly retry-for=soon
is "$(retries)" "$before"

echo "# a run waits once, not for each guest"
expect 1 "gave up after 1 s" a backup run db web --to "${target[@]}" --retry-for 1s
is "$(retries)" $((before + 1))

echo "# cancel"
before=$(retries)
task=$(a backup run db --to "${target[@]}" --retry-for 15min --no-wait --json | jq -r .task)
wait_until retries_exceed "$before"
expect 0 cancelled a task cancel "$task"

echo "# the server is down when a job begins"
a job run nightly >"$dir/run.log" 2>&1 &
client=$!
wait_until grep 'retrying for 600 s' "$dir/a.log"
start_sftp
wait $client || fail "the job did not wait for its target"
