#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The record on a volume neither lets an outdated host prune nor locks a living cluster out.
source "$(dirname "$0")/../rig/rig.sh"

points() { find "$dir/nas" -name manifest.json | wc -l; }
prunes_to() { a job run j && [[ $(points) == "$1" ]]; }
has_grants_of() { [[ $(on "$1" grant ls) == "$(on "$2" grant ls)" ]]; }
first_copy_with() {
    for _ in {1..500}; do
        cp "$1/var/lib/botella/settings.json" first-copy
        ! grep -q "$2" first-copy || return 0
    done
    return 1
}

wire a b d n
cluster lab a b --zone inner
volume fast a b
stopped_guest a web shutdown.timeout=1s
mkdir nas image
check a job create j schedule=manual guests=web "to=$dir/nas" keep=1
wait_until b job show j

echo "# a change on a host that was restored from an image does not hide what it lacks"
shut_down a
cp -a a/etc a/var image
power_on a fast
check a job set j keep=30
for _ in 1 2 3; do wait_until a job run j; done
shut_down b
shut_down a
rm -r a/etc a/var
cp -a image/* a
power_on a fast
wait_until has_alarm a settings.behind
check a job set j enabled=no
check a job set j enabled=yes
expect 0 "nothing was pruned" a job run j
is "$(points)" 4
power_on b fast
wait_until no_alarm a settings.behind
assert '.settings.keep == "30"' a job show j

echo "# the change of a dismissed manager is dropped and reported, and pruning goes on"
add_host d --zone dmz
check a job set j keep=2
wait_until holds '.settings.keep == "2"' b job show j
disconnect b a
check b grant add ops administrator --cluster
check a zone manager b off
reconnect b
is_told a '^settings[.]conflict .*grants/.* on host b'
wait_until has_grants_of b a
check test -z "$(a grant ls | grep ops)"
wait_until no_alarm a settings.behind
wait_until prunes_to 2

echo "# in a split, no key is lost, and a revocation names the host that has missed it"
check a zone manager b on
check a token create robot --role viewer
wait_until holds .manager b status
disconnect b a
mkdir first second
check b target add vault "$dir/first" --zone inner --key-file "$(secret_file one "the first key")"
check a target add vault "$dir/second" --zone inner --key-file "$(secret_file two "the later key")"
wait_until has_alarm a host.silent
expect 0 "until they reconnect: b" a token revoke robot
reconnect b
for host in a b; do
    wait_until holds '[.targets[].target] | sort == ["vault", "vault.b"]' on $host target ls
done
assert "any(.targets[]; .target == \"vault.b\" and .url == \"$dir/first\")" a target ls
is "$(<"$(get '.targets[] | select(.target == "vault.b").key_file' a target ls)")" "the first key"

echo "# the same if the other host's change loses; no copy has the winner without the loser's key"
disconnect b a
check a target add safe "$dir/first" --zone inner --key-file "$dir/one"
check b target add safe "$dir/second" --zone inner --key-file "$dir/two"
reconnect b
wait_until first_copy_with a "\"targets/safe\",[^{]*{[^}]*$dir/second"
check grep -q targets/safe.a first-copy
wait_until holds 'any(.targets[]; .target == "safe.a")' b target ls

echo "# a rehearsal of cluster restore on a host that sees the LUN removes nobody"
key=$(secret_file key "a long passphrase")
mkdir config
check a backup run --cluster-config --to "$dir/config" --key-file "$key"
check b start web --on b
ip link set n-lan nomaster
identify n
check on n cluster restore --from "$dir/config" --key-file "$key" "${identity[@]}"
start_daemon n
check on n cluster take-over --yes
mount_volume n fast
wait_until has_alarm a volume.stranger
shut_down n
check a grant add root viewer --cluster
holds_for 10 no_alarm a host.removed
power_off b
wait_until runs_on a web

echo "# a removed host says so in alarm ls"
wait_until a host remove b --yes
power_on b fast
wait_until holds 'any(.alarms[]; .kind == "host.removed")' b alarm ls
