#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# ./setup check --hosts: two Debian machines with systemd install the packages and mount a volume
# through /etc/fstab.  Then a reboot, a failover, and a power failure of everything.
# shellcheck source=tests/hosts/common.sh
. "$(dirname "$0")/common.sh"

boot_id_of() { at "$1" 'cat /proc/sys/kernel/random/boot_id' 2>/dev/null; }
# Each poll costs an emulated machine CPU time that its evacuation needs.
has_rebooted() { sleep 5 && machine_is_up "$1" && [[ $(boot_id_of "$1") != "$2" ]]; }

two_machines --array uml
guide m1 'mkfs.botella'
both mount_on
for name in m1 m2; do
    at $name 'nft -f /usr/share/doc/botella/botella.nft && ! systemctl -q is-active botella-web'
    sees_both $name
done

at m1 'botella create web memory=512M nic.0.network=br0 --disk 20G --start'
at m1 'botella migrate web m2'
until_true 60 "web on m2" runs_on m2 web

test_say "a reboot evacuates, and is no failure"
at m2 'botella create pinned memory=32M migrate=off shutdown.timeout=2s && botella start pinned'
# A prestarted QEMU has no CPU thread.
qemu=$(at m2 'ps -eLo pid,comm' | awk '/CPU/ && !seen[$1]++' | wc -l)
((qemu == 2)) || test_fail "$qemu QEMUs run on m2"
boot=$(boot_id_of m2)
at m2 'systemctl reboot' || :
machine_hang_up m2
until_true 900 "the reboot" has_rebooted m2 "$boot"
until_true 300 "pinned on m2" runs_on m2 pinned
runs_on m1 web || test_fail "web does not run on m1"
holds m1 events 'any(.events[]; .event == "migrate.arrived" and .host == "m1")' ||
    test_fail "web was not migrated"
holds m1 'failover history' 'length == 0' || test_fail "the reboot was taken for a failure"

test_say "failover"
until_true 120 "a failover plan" is_protected m1
at m1 sync
machine_off m1
until_true 300 "web on m2" runs_on m2 web

test_say "a power failure; the array comes up last"
at m2 sync
machine_off m2
node_kill array
until_true 30 "the end of the array" node_is_dead array
machine_on m1
machine_on m2
for name in m1 m2; do
    until_true 600 "$name to boot" machine_is_up $name
    until_true 300 "botellad on $name" holds $name status '.volumes == []'
done
array_restart
array_favor
until_true 600 "both guests" holds m1 list 'map(.state) == ["running", "running"]'
both machine_hang_up # ssh's master processes are not the lab's, and would outlive it
test_say passed
