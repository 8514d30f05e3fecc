#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The storage verbs on a mounted volume: with and without botellad, from a host that has not
# mounted it, in the audit log, and scrub as a task.
source "$(dirname "$0")/../rig/rig.sh"

lun=$dir/lun
audit() { cat "$dir/a/var/lib/botella/audit.jsonl"; }
audited() { audit | jq -s "map(select(.call == \"$1\")) | length"; }

# mount_as NAME UUID ROOT
mount_as() {
    mkdir -p "$dir/mnt-$1" "$dir/$3/run/botella"
    "$builddir/mount.botella" "$lun" "$dir/mnt-$1" \
        -o "host=$1,hostid=$2,run-dir=$dir/$3/run/botella"
}
unmount_alpha() {
    local pid
    pid=$(a volume show ops --json | jq .pid)
    umount "$dir/mnt-alpha"
    wait_until test ! -e "/proc/$pid/fd/0"
}

init_host bottle a=alpha
truncate -s 1G "$lun"
"$builddir/mkfs.botella" -q -L ops --slots 4 --fence pr "$lun"
alpha=$(sed -n 's/^uuid = //p' "$(find "$dir/a" -name botella.conf)")
mount_as alpha "$alpha" a
mkdir "$dir/mnt-alpha/data"
touch "$dir/mnt-alpha/data/"{1..1500} # a scrub at 1 MiB/s takes several seconds
unmount_alpha                         # or the first scrub would wait for the journal
mount_as alpha "$alpha" a

# view FILTER ARGUMENT...: the exit code, the messages, and the stable part of the result.
view() {
    local code=0
    a "${@:2}" --json >"$dir/last.out" 2>"$dir/last.err" </dev/null || code=$?
    echo "${*:2}: $code $(grep ^botella: "$dir/last.err") $(jq -cS "$1" "$dir/last.out")"
}
views() {
    view 'map([keys, .label, .socket])' volume ls
    view '[keys, .uuid, .registrations]' volume show LABEL=ops
    view 'map([keys, .total_bytes])' volume df
    view 'map([keys, .damaged])' volume scrub ops --rate 1000
    view . volume reservations "$lun"
    view . volume reservations ops --clear --dry-run
    view . volume grow ops --dry-run
    view 'map(keys)' lock ls --volume "$dir/mnt-alpha"
    view '[keys, .address]' lock show ops /data/1
    view . lock show ops nobody
    view . volume show absent
    view . lock break absent guest
    view . host fence alpha --yes
    view . host fence absent --yes
}

echo "# the same answers with and without botellad"
views >"$dir/direct.log"
[[ $(grep -c ': 0 ' "$dir/direct.log") == 8 ]] || fail "not eight successes"
expect 3 "--no-wait needs botellad" a volume scrub --no-wait
start_daemon a
views >"$dir/daemon.log"
diff "$dir/direct.log" "$dir/daemon.log" || fail "the answers differ"
[[ $(audited host.fence) == 2 ]] || fail "refused changes are not audited"
[[ $(audited volume.show) == 0 ]] || fail "a query is audited"

echo "# changes are audited, dry runs are not"
truncate -s 2G "$lun"
expect 0 "would grow from 1.0 GiB to 2.0 GiB" a volume grow "$lun" --dry-run
[[ $(audited volume.grow) == 0 ]] || fail "a dry run is audited"
expect 0 "has grown from 1.0 GiB to 2.0 GiB" a volume grow "$lun"
"$builddir/tests/cli/leave-key" "$lun" deadbeef
expect 3 "not confirmed" a volume reservations ops --clear
expect 0 "1 registration removed" a volume reservations ops --clear --yes
expect 0 "a new mount.botella took over" a volume restart ops
for call in volume.grow volume.clear_reservations volume.restart; do
    [[ $(audited $call) == 1 ]] || fail "$call is not audited once: $(audit)"
done
mount_as gamma 00000099-0000-4000-8000-000000000000 c
sees_gamma() { a volume show ops --json | jq -e '.slots | any(.host == "gamma" and .beat_age_ms)'; }
wait_until sees_gamma
expect 3 "is alive" a host fence gamma --yes
expect 0 "Host gamma is fenced from ops" a host fence gamma --force --yes
expect 0 "3 of 4 slots are free" a volume show ops
[[ $(audited host.fence) == 4 ]] || fail "fencing is not audited"

echo "# from a host that has not mounted the volume"
join_host b=beta
cp "$dir/a/run/botella/accel" "$dir/b/run/botella/" || true # saves a second test of KVM
start_daemon b
wait_until b volume show ops
expect 0 '"this host" below is alpha' b volume show ops --json
result '.label == "ops" and .answered_by == "alpha"'
expect 0 "Reserved:   yes" b volume reservations ops
expect 3 "uses all of it" b volume grow ops
expect 0 "none is damaged" b volume scrub ops --rate 1000
expect 0 "" b volume ls --json
result '. == []'
stop_daemon b

running_task() { a tasks --json | jq -er '.tasks? // . | map(select(.state == "running"))[0].id'; }
# ends_as TASK FILTER
ends_as() {
    a task wait "$1" >/dev/null 2>&1 || true
    a task show "$1" --json >"$dir/last.out" || true
    result "$2"
}

echo "# a scrub survives its client, and can be cancelled"
"$builddir/cli/botella" volume scrub ops --rate 1 --root "$dir/a" 2>"$dir/client.log" &
running[client]=$!
wait_until test -s "$dir/client.log"
task=$(running_task)
kill_hard client
expect 3 "being scrubbed already" a volume scrub ops --no-wait
expect 0 "" a task cancel "$task"
ends_as "$task" '.state == "cancelled"'

echo "# a restart of botellad fails it, with the reason"
for stop in stop_daemon kill_hard; do
    expect 0 "" a volume scrub ops --rate 1 --no-wait --json
    task=$(jq -r .task "$dir/last.out")
    $stop a
    start_daemon a
    ends_as "$task" '.state == "failed" and (.error.message | test("botellad"))'
done

echo "# damage fails the task, and its result is stored"
truncate -s 256M "$dir/other" # no host overwrites the superblock of another volume
"$builddir/mkfs.botella" -q "$dir/other"
dd if="$dir/other" of="$lun" bs=4096 count=1 skip=1536 seek=1536 conv=notrunc status=none
expect 1 "1536  superblock" a volume scrub ops --rate 1000
task=$(a tasks --json | jq -r '.tasks? // . | last.id')
ends_as "$task" '.state == "failed" and .result.volumes[0].damage[0].block == 1536'

stop_daemon a
unmount_alpha
echo ok
