#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The feasibility check behind check, start and the failover plan; the plan's alarm.
source "$(dirname "$0")/../rig/rig.sh"
ip link add lan type bridge
cluster bottle a=alpha b=beta --zone here
add_host c=gamma --standby
volume here a b c
for host in a b c; do wait_until sees_alive $host 2; done
vms=$dir/a/here/vms

echo "# what no host can start"
# refused GUEST CHECK WORDS
refused() {
    expect 1 "$3" a check "$1"
    reports "[\"$2\"]" '[.hosts[][].check] | unique' a check "$1"
    expect 1 "$3" b start "$1"
    reports '"stopped"' .state a show "$1"
}
stopped_guest a web
expect 0 good a check web
reports '{"alpha":[],"beta":[],"gamma":[]}' .hosts a check web
mv "$vms/web/disk0.img" "$vms/web/away"
refused web disk "disk0.img: No such file"
mv "$vms/web/away" "$vms/web/disk0.img"
stopped_guest a odd nic.0.network=typo
refused odd network "there is no bridge typo"
expect 0 "" a set odd nic.0.network=lan "cdrom.0.file=$dir/none.iso"
refused odd iso "none.iso: No such file"
expect 0 "" a set odd cdrom.0.media=ejected "boot.kernel=$dir/vmlinuz"
refused odd boot "vmlinuz: No such file"
stopped_guest a cpu cpu.model=Z80
refused cpu cpu "CPU model Z80"
expect 0 "" a set cpu cpu.model=core2duo
expect 0 good a check cpu

echo "# memory"
expect 2 "neither auto nor a size" a host capacity beta much
expect 2 "neither auto nor a size" a host capacity beta 1
expect 0 "beta: 48.0 MiB for guests (set)" a host capacity beta 48M
stopped_guest a db
stopped_guest a cache
expect 0 "" b start db
expect 3 "not enough memory" b start cache --on beta
reports '[true,["memory"],[]]' '[.good, (.hosts.beta | map(.check)), .hosts.alpha]' b check cache
kill_hard b
start_daemon b
wait_until holds '.memory_bytes == 48 * 1048576 and .used_bytes > 0' b host capacity beta
wait_until sees_alive b 2
wait_until a host capacity beta # its end of the new connection may open later
expect 0 "(auto)" a host capacity beta auto

echo "# apart and together, from either side, and edited while running"
expect 0 "" a set cache apart=db
expect 3 "apart from guest db" b start cache --on beta
expect 0 "" a set cache apart=web
expect 0 "" a set db together=web
wait_until holds '.hosts.alpha[0].check == "rule"' a check web
expect 3 "together with guest db, which runs on host beta" a start web --on alpha
expect 0 "" a start web --on beta
expect 3 "apart from guest web" b start cache --on beta
expect 0 "" a start cache

echo "# the plan, on any host"
# shellcheck disable=SC2016 # a variable of jq
where='[.hosts[] | .host as $h | .guests[] | "\($h) \(.guest) \(.to)"]'
wait_until b failover plan
for host in a b c; do
    reports '["alpha cache gamma","beta db gamma","beta web gamma"]' "$where" $host failover plan
done
reports '["alpha"]' '[.hosts[].host]' c failover plan alpha
expect 1 "there is no host delta" a failover plan delta
no_alarm_says a "failover plan" || fail "an alarm without a reason"

echo "# a guest that could not be restarted"
expect 0 "" a host capacity gamma 16M
expect 1 "2 guests could not be restarted" a failover plan
reports '["alpha cache null","beta db alpha","beta web null"]' "$where" a failover plan
is_told c "if host alpha failed, 1 guest could not be restarted: cache"
expect 0 "" a set cache failover=off
expect 0 "failover is off" a failover plan alpha
expect 0 "" a host capacity gamma auto
wait_until no_alarm_says c "failover plan"

echo "# the bridge of a running guest is gone"
ip link add lan2 type bridge
stopped_guest a net nic.0.network=lan2
expect 0 "" a start net
ip link del lan2
expect 1 "net cannot run on gamma: nic.0 (network lan2): there is no bridge lan2" b failover plan
is_told b "there is no bridge lan2"
echo ok
