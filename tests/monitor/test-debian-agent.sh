#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The real qemu-guest-agent in the Debian guest (BIOS, virtio): addresses, quiesced snapshots, a
# freeze that takes too long, botellad's death during a freeze, and shutdown.
source "$(dirname "$0")/../rig/rig.sh"
need socat psql
image=$("$(dirname "$0")/../../lab/debian/build.sh" --cached) ||
    skip "needs the Debian guest: sudo ./setup image"
add_bridges br0
cluster bottle a=alpha
volume here a --size 4G
ip address add 10.77.2.1/24 dev br0
run=$dir/a/run/botella/guests/db
console=$dir/a/var/lib/botella/log/db.console.log

sql() { PGCONNECT_TIMEOUT=60 timeout 200 psql -XqAt -h 10.77.2.100 -U postgres -c "$1"; }
shows() { a show db | jq -e "$1"; }
count() { grep -ac "$1" "$console" || :; }
has_more() { (($(count "$1") > $2)); }

# in_guest SCRIPT: runs it as root, on the serial console.
in_guest() {
    local before
    before=$(count 'done 42')
    # shellcheck disable=SC2016 # for the guest's shell
    printf '%s; echo done $((6 * 7))\n' "$1" | socat -t 2 - "UNIX:$run/serial.sock" >/dev/null
    wait_until has_more 'done 42' "$before"
}

# needs_replay FOLDER: whether the root file system of its disk has a journal to replay.
needs_replay() {
    dd if="$dir/a/here/vms/$1/disk0.img" of="$dir/super" bs=1M skip=49 count=1 \
        status=none
    # Bit 2 of s_feature_incompat.
    (($(od -An -tu1 -j $((1024 + 0x60)) -N 1 "$dir/super") & 4))
}

a create db memory=384M agent=yes nic.0.network=br0 nic.0.mac=52:54:00:00:00:07 \
    shutdown.timeout=4min --disk 1536M
dd if="$image" of="$dir/a/here/vms/db/disk0.img" bs=1M conv=sparse,notrunc,fsync status=none
a start db
wait_until has_more 'lab guest ready' 0
wait_until has_more 'root@debian' 0

echo "# addresses"
wait_until shows '.agent.state == "running" and .addresses == ["10.77.2.100"] and
    .agent.interfaces[0].mac == "52:54:00:00:00:07"'

echo "# a quiesced snapshot has a clean file system, another one has not"
sql 'CREATE TABLE t (n int)'
assert '.consistency == "quiesced" and .quiesced and .frozen_ms > 0' a snapshot create db clean
sql 'INSERT INTO t VALUES (1)'
assert '.consistency == "crash-consistent"' a snapshot create db dirty --no-quiesce
! needs_replay db/.snapshots/clean || fail "the quiesced snapshot needs a journal replay"
needs_replay db/.snapshots/dirty || fail "the check cannot tell the two snapshots apart"

echo "# so has a backup"
mkdir "$dir/target"
assert '.guests[0] | .consistency == "quiesced" and .warnings == []' a backup run db --to \
    "$dir/target"
a restore db --from "$dir/target" --as restored
! needs_replay restored || fail "the backup needs a journal replay"
a delete restored --all --yes

echo "# top sees a guest that reads, writes and receives"
psql -XqAt -h 10.77.2.100 -U postgres <<<'INSERT INTO t VALUES (2) \watch 0.05' >/dev/null &
running[writer]=$!
is_busy() {
    a top --json | jq -e '.guests[0] | .cpu_percent > 0 and .disk_writes_per_s > 0 and
        .disk_wait_us_per_s > 0 and
        .disk_write_bytes_per_s > 0 and .net_rx_bytes_per_s > 0 and .net_tx_bytes_per_s > 0'
}
wait_until is_busy
kill_hard writer

echo "# a freeze that takes too long: the hook waits while /run/hold exists"
hook=$(base64 -w 0 <<'END'
#!/bin/sh
echo hook $1 >/dev/ttyS0
while [ -e /run/hold ]; do sleep 1; done
END
)
in_guest "echo $hook | base64 -d >/hook; chmod +x /hook; mkdir -p /etc/qemu"
in_guest 'printf "[general]\nfsfreeze-hook=/hook\n" >/etc/qemu/qemu-ga.conf'
in_guest 'systemctl restart qemu-guest-agent; touch /run/hold'
wait_until shows '.agent.state == "running"'
assert '.consistency == "crash-consistent" and (.quiesce_error | test("in time"))' a \
    snapshot create db slow --freeze-timeout 10
assert '.agent.state == "frozen" and .addresses == ["10.77.2.100"]' a show db
in_guest 'rm /run/hold'
wait_until has_more 'hook thaw' 0
wait_until shows '.agent.state == "running"'
sql 'INSERT INTO t VALUES (3)'

echo "# botellad is killed during a freeze, and stays down"
in_guest 'touch /run/hold'
a snapshot create db lost --freeze-timeout 600 &
running[snapshot]=$!
wait_until has_more 'hook freeze' 1
thaws=$(count 'hook thaw')
kill_hard a
kill_hard snapshot
in_guest 'rm /run/hold'
wait_until has_more 'hook thaw' "$thaws"
sql 'INSERT INTO t VALUES (4)'

echo "# the next botellad thaws a guest that it finds frozen"
is_frozen() {
    printf '{"execute": "guest-fsfreeze-%s"}\n' freeze status |
        socat -t 5 - "UNIX:$run/agent.sock,shut-none" | grep '"return": "frozen"'
}
wait_until is_frozen
start_daemon a
sql 'INSERT INTO t VALUES (5)'
wait_until shows '.agent.state == "running"'

echo "# shutdown goes through the agent: this guest ignores its power button"
in_guest 'rmmod button'
expect 0 "db: stopped" a shutdown db
