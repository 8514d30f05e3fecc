#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Which verbs renew a guest's identity; upgrade-hardware.
source "$(dirname "$0")/../rig/rig.sh"
cluster bottle a=alpha b=beta --zone here
volume here a b
vms=$dir/a/here/vms
uuid=11111111-2222-4333-8444-555555555555
newest=$(a zone show here --json | jq -r .machine)

key() { sed -n "s/^$2 = //p" "$vms/$1/guest.conf"; }
shown() { a show "$1" --json | jq -cr "$2"; }
runs_with() { grep -qaF -- "$3" "/proc/$(qemu_of "$1" "$2")/cmdline" || fail "$2 runs without $3"; }
# fresh GUEST KEY: it has a value that has not been seen before.
declare -A seen
fresh() {
    local value
    value=$(key "$@")
    [[ $value && -z ${seen[$value]-} ]] || fail "line ${BASH_LINENO[0]}: $2 of $1 is <$value>"
    seen[$value]=1
}

echo "# every verb gives a new lsi-sas disk a WWN"
expect 0 "" a create dc memory=32M smbios.uuid=$uuid disk.0.bus=lsi-sas --disk 1M
for n in 1 2; do expect 0 "" a disk add dc 1M --bus scsi; done
expect 0 "" a set dc disk.1.bus=LSI-SAS
VISUAL="sed -i /^disk.2.bus/s/scsi/lsi-sas/" expect 0 "" a edit dc
expect 0 "" a disk add dc 1M
for n in 0 1 2 3; do fresh dc disk.$n.wwn; done
expect 0 "" a set dc disk.2.file= disk.2.bus= disk.2.backend= disk.2.hotplug=

echo "# going back in time renews the generation ID, and nothing else"
fresh dc genid
cp "$vms/dc/guest.conf" "$dir/before"
mkdir "$dir/target"
expect 0 "" a snapshot create dc one
expect 0 "" a backup run dc --to "$dir/target"
expect 0 "" a rollback dc one --dry-run
cmp "$dir/before" "$vms/dc/guest.conf"
for turn in first second "without a saved definition"; do
    [[ $turn != without* ]] || rm "$vms/dc/.snapshot-one.json"
    is "$(a rollback dc one --yes --json | jq -c .changes)" "[]"
    fresh dc genid
done
expect 0 "" a restore dc --from "$dir/target" --replace
fresh dc genid
diff -I ^genid "$dir/before" "$vms/dc/guest.conf"

echo "# a copy is another machine"
expect 0 "" a clone dc twin
expect 0 "" a restore dc --from "$dir/target" --as restored
expect 0 "" a template dc
expect 0 "" a create new --from dc --count 2
for guest in twin restored new-1 new-2; do
    fresh $guest genid
    fresh $guest disk.0.wwn
    is "$(key $guest smbios.uuid)" ""
done

echo "# a guest without a pin keeps the machine version of its last start"
expect 0 "" a create old memory=32M hardware=1 machine.version=7.0 --disk 1M
expect 0 "" a start old
expect 0 "" a stop old
expect 0 "" a set old machine.version=99.0
expect 3 "does not have machine type pc-q35-99.0" a start old
expect 0 "" a set old machine.version= hardware=
older=$(jq 'del(.conf["machine.version"])' "$vms/old/run.json") # as 0.2.0 wrote it
echo "$older" >"$vms/old/run.json"
expect 0 "" a start old
is "$(shown old '[.process.machine, .pending]')" '["pc-q35-7.0",[]]'

echo "# upgrade-hardware"
expect 0 "hardware: (not set) -> 4" b upgrade-hardware old --dry-run
expect 3 "does not use Secure Boot" b upgrade-hardware old --certificates
is "$(key old hardware)$(key old genid)" ""
expect 0 "from its next start" b upgrade-hardware old
expect 0 "up to date" a upgrade-hardware old
is "$(shown old '[.pending[].key] | sort')" '["genid","hardware","machine.version"]'
expect 0 "" a stop old
expect 0 "" a start old
runs_with a old "$newest"
runs_with a old iothread0

echo "# a running guest without a record of its CPU gets that of its host"
cpu_on() { jq -c '[.cpu_vendor, .cpu_features]' "$dir/$1/run/botella/guests/any/resolved.json"; }
running_guest a any cpu.model=max
cpu=$(cpu_on a)
check grep sse2 <<<"$cpu"
stop_daemon a
older=$(jq 'del(.cpu_vendor, .cpu_features)' a/run/botella/guests/any/resolved.json)
echo "$older" >a/run/botella/guests/any/resolved.json
start_daemon a
wait_until shares here a b
wait_until a migrate any beta
is "$(cpu_on b)" "$cpu"
check a stop any

echo "# failover keeps the generation ID"
fresh old genid
genid=$(key old genid)
qemu=$(qemu_of a old)
kill_daemons a here
kill -9 "$qemu"
wait_until state_is b old running beta
runs_with b old "$genid"
told_failover b old
expect 0 "" b stop old
echo ok
