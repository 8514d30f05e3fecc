#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A rehearsal of `cluster restore` changes nothing in production.  Only a take-over removes it.
source "$(dirname "$0")/../rig/rig.sh"

restore_on() {
    identify "$1"
    check on "$1" cluster restore --from "$dir/config" --key-file "$key" "${identity[@]}"
    start_daemon "$1"
}
new_volume() {
    truncate -s 512M "$2.lun"
    check on "$1" volume create "$2" "$dir/$2.lun" --no-probe --watchdog off --profile fast
}
sees_fast() { reports "$1" '.volumes[] | [.state, .hosts]' on n cluster take-over --dry-run; }
is_idle() { [[ -z $(mounts_below "$dir/$1") ]] && has_alarm "$1" cluster.passive; }

cluster lab a --zone z --profile fast
new_volume a fast
stopped_guest a web shutdown.timeout=1s
check a start web
key=$(secret_file key "a long passphrase")
mkdir config
check a backup run --cluster-config --to "$dir/config" --key-file "$key"

echo "# a restored cluster is passive, and does not take over from hosts that live"
restore_on n
check on n grant ls
expect 3 "is passive" on n join --token
expect 3 "is passive" on n volume mount fast
sees_fast '["in-use",["a"]]'
expect 3 "in use by a" on n cluster take-over --yes
expect 3 "is active" a cluster take-over --yes

echo "# it stays so while they are off, also after a reboot"
check a host drain --unmount
shut_down a
power_off n
start_daemon n
sees_fast '["unmounted",[]]'
expect 3 "in order" on n cluster take-over </dev/null
holds_for 5 is_idle n
check on n leave --yes
power_off n
start_daemon a
wait_until has_volume a a fast
check a host undrain
wait_until runs_on a web

echo "# a volume that an isolated rehearsal has used does not remove production"
mv fast.lun hidden.lun
restore_on m
assert '.volumes[0].state == "unreachable"' on m cluster take-over --yes
check on m volume forget fast --yes
new_volume m spare
check on m token create rehearsed
check grep -F removed. m/vmfs/spare/.cluster/record.json
check on m volume retire spare --yes
power_off m
mv hidden.lun fast.lun
check a volume mount "$dir/spare.lun" --watchdog off
wait_until jq -e '.left.hosts | length == 1' a/vmfs/spare/.cluster/record.json
check no_alarm a host.removed
check a list
BOTELLA_TOKEN=$(get .token a token create real --role viewer) check a list

echo "# a take-over starts the guests of lost hosts, and removes those for good"
power_off a
restore_on n
sees_fast '["abandoned",["a"]]'
check on n cluster take-over --yes
check no_alarm n cluster.passive
wait_until runs_on n web
wait_until jq -e '.left.hosts | length == 1' n/vmfs/fast/.cluster/record.json
power_off n
start_daemon a
wait_until has_alarm a host.removed
