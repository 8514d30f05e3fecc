#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host that hears nobody learns from its volume what has happened while it was off.
source "$(dirname "$0")/../rig/rig.sh"
cluster lab a b c --profile fast
volume fast a b
stopped_guest a web shutdown.timeout=1s
mkdir "$dir/nas"
check a target add t "$dir/first"
check a job create j schedule=manual guests=web "to=$dir/nas" keep=1
wait_until b job show j
points() { is "$(find "$dir/nas" -name manifest.json | wc -l)" "$1" "restore points"; }

echo "# the retention was raised: b makes backups and starts guests, but does not prune"
shut_down b
shut_down c
check a job set j keep=3
for _ in 1 2 3; do check a job run j; done
shut_down a
power_on b fast
wait_until state_is b web stopped
expect 0 "nothing was pruned" b job run j
points 4
expect 0 "" b start web
check b stop web
is_told b '^settings[.]behind .*host a has changed jobs/j'

echo "# of two changes that did not know of each other, the loser is reported"
check b job set j keep=2
power_on a fast
is_told a '^settings[.]conflict .*jobs/j [(]keep[)] on host a'
wait_until no_alarm b settings.behind
wait_until a job run j
points 5
check a alarm ack settings.conflict
wait_until no_alarm a settings.conflict
wait_until no_alarm b settings.conflict
check a job run j
points 2

echo "# the later command wins, also if its stale host has that value already"
shut_down b
check a target set t --url "$dir/second"
shut_down a
power_on b fast
check b target set t --url "$dir/first"
power_on a fast
is_told a '^settings[.]conflict .*/t [(]url[)] on host a'
assert '.targets[0].url | endswith("/first")' a target ls

echo "# a change whose only host is lost can be given up"
shut_down b
check a job set j keep=9
shut_down a
power_on b fast
wait_until state_is b web stopped
check b job run j
points 3
expect 0 "" b cluster accept --yes
check b job run j
points 2

echo "# a removed host starts nothing, and is a stranger on the volume"
power_on a fast
shut_down b
wait_until a host remove b --yes
check a set web start=auto
add_host d
shut_down a
power_on b
mount_lun b fast
wait_until has_alarm b host.removed
expect 3 "removed" b start web
check test ! -e "$dir/b/run/botella/guests/web"
mount_volume d fast
is_told d '^volume[.]stranger .*fast is mounted by b'
wait_until runs_on d web

echo "# d has never met c, but knows its release"
expect 0 "" on d credentials set mail --credentials "$(secret_file mail "user = u")"

echo "# c has no volume and knows only a and b, but finds its way back"
power_on c
wait_until has_channel c d
assert 'map(.name) | sort == ["a", "c", "d"]' c host ls

echo "# a record that the CA has not signed adds no member"
record=$dir/d/fast/.cluster/record.json
check grep -q "${address_of[c]}" "$record"
sed -i "s/${address_of[c]}/127.0.86.99/; s/generation = /&9/" "$record"
mount_volume c fast
wait_until grep -q "${address_of[c]}" "$record"
check grep -q "${address_of[c]}" "$dir/c/etc/botella/cluster.conf"
