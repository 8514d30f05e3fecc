#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A zone without a host makes no host of another zone a manager, and its secrets stay with the
# managers: in a new cluster, after its last host is removed, and after `cluster restore`.
source "$(dirname "$0")/../rig/rig.sh"

# is_manager HOST true|false ASKED_HOST...
is_manager() {
    local asked
    for asked in "${@:3}"; do
        wait_until holds "any(.[]; .name == \"$1\" and .manager == $2)" on "$asked" host ls
    done
}
settings() { echo "$dir/$1/var/lib/botella/settings.json"; }
has_secrets() { grep -qF chap-canary "$(settings "$1")" && grep -qF "$key" "$(settings "$1")"; }
has_no_secret() { ! grep -rqF -e chap-canary -e "$key" "$dir/$1"/{etc,var}; }
# Settings are sent in the order of their changes, so all earlier ones have arrived after this.
catch_up() {
    wait_until on "${ca_of[$1]}" token create "mark$((++marks))"
    wait_until grep -qF "tokens/mark$marks" "$(settings "$1")"
}
marks=0

echo "# with one zone, every host is a manager"
cluster lab ca --zone inner
add_host core --zone inner
is_manager core true ca core

echo "# with a second zone, it stays one until it is dismissed"
add_host edge --zone dmz
is_manager core true ca core edge
expect 0 "" on ca zone manager core off
is_manager core false ca core edge
truncate -s 2G "$dir/outer.lun"
echo user:chap-canary-1234 >"$dir/chap"
head -c 32 /dev/urandom | base64 >"$dir/key"
chmod 600 "$dir/chap" "$dir/key"
expect 0 "" on ca volume create outer "$dir/outer.lun" --zone dmz --secret-file "$dir/chap" \
    --profile fast --watchdog off
wait_until on ca site invite far --zone dmz
key=$(jq -r '.entries[] | select(.key == "sites/far").value.key' "$(settings ca)")
wait_until has_secrets edge
catch_up core
has_no_secret core || fail "core has secrets of dmz"

echo "# a dismissed manager deletes the secrets, and gets them again when it is appointed"
for _ in 1 2; do
    expect 0 "" on ca zone manager core on
    wait_until has_secrets core
    expect 0 "" on ca zone manager core off
    wait_until has_no_secret core
done
has_secrets edge || fail "the zone has lost its secrets"
mkdir "$dir/store"
expect 0 "" on ca backup run --cluster-config --to "$dir/store" --key-file "$dir/key"

echo "# the zone's last host is removed"
expect 0 "" on edge host drain --unmount
kill_hard edge
wait_until on ca host remove edge --yes
wait_until holds 'length == 2' on core host ls
catch_up core
has_no_secret core || fail "core has got the secrets of dmz when its last host was removed"
is_manager core false ca core
expect 3 "zone dmz has no host" on core zone manager core on

echo "# the zone ends with its last volume and pairing"
wait_until on ca volume forget outer --yes
assert '.[1].manager | not' on ca host ls
expect 0 "" on ca site unpair far --yes
is_manager core true ca core
has_no_secret core || fail "core has deleted secrets"

echo "# after cluster restore, a host joins before the other zone has one"
kill_hard ca
kill_hard core
identify new
expect 0 "" on new cluster restore --from "$dir/store" --key-file "$dir/key" "${identity[@]}"
start_daemon new
check on new cluster take-over --yes
has_secrets new || fail "the secrets were not restored"
via=new add_host early --zone inner
catch_up early
has_no_secret early || fail "a host of inner has got the secrets of dmz"
is_manager early false new early
via=new add_host late --zone dmz
wait_until has_secrets late

echo "# a host that has kept such secrets from an earlier release deletes them when it starts"
kill_hard early
cp "$(settings new)" "$(settings early)"
start_daemon early
wait_until has_no_secret early
