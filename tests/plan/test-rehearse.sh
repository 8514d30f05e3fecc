#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# failover rehearse: clones boot on the standby, cut off, and are gone after every kind of end.
source "$(dirname "$0")/../rig/rig.sh"
ip link add lan type bridge
cluster bottle a=alpha b=beta --zone here
add_host c=gamma --standby
volume here a b c
for host in a b c; do wait_until sees_alive $host 2; done

clones='map(select(.name | startswith("rehearsal-")))'
clone_runs() { holds "$clones | any(.state == \"running\" and .host == \"gamma\")" c list; }
is_clean() {
    [[ $(cd "$dir/c/here/vms" && echo *) == "blank web" ]] &&
        ! ip -o link show | grep -q ': drill' &&
        [[ -z $(ls "$dir/c/run/botella/trials") ]]
}
outcomes='[.guests[] | "\(.host) \(.guest) \(.outcome)"]'

expect 3 "nothing to rehearse" a failover rehearse
stopped_guest a web nic.0.network=lan start=auto tags=prod
stopped_guest a blank
{
    printf '\xba\xf8\x03'                 # mov dx, the serial port
    printf '\xb0%s\xee' l o g i n :       # mov al, a letter; out dx, al
    printf '\xf4\xeb\xfd%486s\x55\xaa' '' # hlt, forever; the boot signature
} | dd of="$dir/a/here/vms/web/disk0.img" conv=notrunc,fsync status=none
expect 0 "" a start web
expect 0 "" b start blank
original=$(qemu_of a web)

echo "# bad input"
expect 2 "--timeout takes" a failover rehearse --timeout soon
expect 2 "--expect takes" a failover rehearse --expect ""
expect 1 "there is no host delta" a failover rehearse delta
expect 3 "nothing to rehearse" a failover rehearse alpha --guest blank

echo "# outcomes"
reports '["alpha web booted"]' "$outcomes" b failover rehearse alpha
reports '["beta blank running"]' "$outcomes" c failover rehearse --guest blank --timeout 1s
expect 0 "proves nothing" c failover rehearse --guest blank --timeout 1s
expect 1 "failed for 2 guests" a failover rehearse --timeout 1s --expect never
expect 0 "" a host capacity beta 40M
expect 1 "not enough memory" a failover rehearse alpha --on beta
is_clean || fail "something is left"

echo "# isolation, and cancelling"
task=$(a failover rehearse alpha --expect never --timeout 1h --no-wait --json | jq -r .task)
wait_until clone_runs
clone=$(c list --json | jq -r "${clones}[0].name")
reports '[false,"manual",""]' '[.failover.restart, .start, .tags]' c show "$clone"
island=$(get '.nics[0].network' c show "$clone")
[[ $(ip -o link show master "$island" | wc -l) == 2 ]] ||
    fail "the bridge has other ports than the clone's and the prober's"
[[ $(ip -o link show master lan | wc -l) == 1 ]] || fail "the clone is on the real network"
[[ -z $(ip -o address show "$island") ]] || fail "the host has an address on the bridge"
expect 3 "busy with a rehearsal" c failover rehearse beta
expect 0 "" a task cancel "$task"
wait_until is_clean

echo "# botellad of the standby crashes"
expect 0 "" c failover rehearse alpha --expect never --timeout 1h --no-wait
wait_until clone_runs
kill_hard c
start_daemon c
wait_until is_clean
wait_until sees_alive c 2
[[ $(qemu_of a web) == "$original" ]] || fail "the original was disturbed"

echo "# a real failure takes the standby back"
task=$(c failover rehearse alpha --expect never --timeout 1h --no-wait --json | jq -r .task)
wait_until clone_runs
blank=$(qemu_of b blank)
kill_daemons b here
kill -9 "$blank"
expect 1 "may need the standby" c task wait "$task"
wait_until state_is c blank running gamma
wait_until is_clean
told_failover c blank
echo ok
