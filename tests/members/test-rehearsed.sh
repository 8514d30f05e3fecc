#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A rehearsal of `cluster restore` that saw the LUN while all hosts were off looks like a rebuild.
# The way out of rebuild.md gets the guests running again.
source "$(dirname "$0")/../rig/rig.sh"

restore_on() {
    identify "$1"
    check on "$1" cluster restore --from "$dir/config" --key-file "$key" "${identity[@]}"
    power_on "$1" fast
}

cluster lab a b --zone z --profile fast
volume fast a b
stopped_guest a web shutdown.timeout=1s
check b start web --on b
key=$(secret_file key "a long passphrase")
mkdir config
check a backup run --cluster-config --to "$dir/config" --key-file "$key"
power_off a
power_off b

restore_on n
wait_until runs_on n web
uuid=$(sed -n 's/^uuid = //p' n/etc/botella/botella.conf)
wait_until grep "$uuid" n/fast/.cluster/record.json
check on n grant add daemon viewer --cluster # this waits until the volume has its record
power_off n

echo "# the production hosts say that they were removed, and leave"
for host in a b; do
    start_daemon $host
    mount_lun $host fast
    wait_until has_alarm $host host.removed
    check on $host host drain --unmount
    check on $host leave --yes
    power_off $host
done

echo "# one of them is rebuilt, and the other joins it"
restore_on a
via=a add_host b
mount_volume b fast
wait_until state_is a web running
check a grant add root viewer --cluster
for host in a b; do holds_for 3 no_alarm $host host.removed; done
wait_until has_alarm a settings.behind # the change that was made in the rehearsal
check a cluster accept --yes
wait_until no_alarm a settings.behind
