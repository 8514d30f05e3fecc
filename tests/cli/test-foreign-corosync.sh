#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# init and join leave the corosync of another cluster alone.  Needs no root and no corosync.
rootless=1

source "$(dirname "$0")/../rig/rig.sh"

# configure HOST CLUSTER ADDRESS...: a corosync.conf with a node for each address, and a key.
configure() {
    local etc=$dir/$1/etc/corosync address
    mkdir -p "$etc"
    {
        printf 'totem {\n\tversion: 2\n\tcluster_name: %s\n}\nnodelist {\n' "$2"
        for address in "${@:3}"; do printf '\tnode {\n\t\tring0_addr: %s\n\t}\n' "$address"; done
        printf '\t#node {\n\t\t#ring0_addr: 192.0.2.9\n\t#}\n}'
    } >"$etc/corosync.conf"
    echo "the key of $1" >"$etc/authkey"
}

echo "# the example of the corosync package is no cluster"
configure a debian 127.0.0.1
rm "$dir/a/etc/corosync/authkey"
expect 0 "was created" on a init bottle --name a --address 127.0.83.1 --listen 127.0.83.1 \
    --port "$port"
start_daemon a
token=$(on a join --token 2>/dev/null)

echo "# another cluster: refused, and nothing is written"
for cluster in "pve 192.0.2.1 192.0.2.2" "debian 192.0.2.1" "debian 127.0.0.1 127.0.0.2" \
    "single 127.0.0.1"; do
    read -ra words <<<"$cluster"
    configure b "${words[@]}"
    cp -a "$dir/b" "$dir/before"
    expect 3 "another corosync cluster" on b init other --name b --address 127.0.83.2
    expect 3 "another corosync cluster" on b join "$token" --name b --address 127.0.83.2
    diff -r "$dir/before" "$dir/b" || fail "files were changed: $cluster"
    rm -r "$dir/before"
done

echo "# after it has left that cluster, the token is still good, and the old key is kept"
etc=$dir/b/etc/corosync
rm "$etc/corosync.conf"
expect 0 "now host b" on b join "$token" --name b --address 127.0.83.2 --listen 127.0.83.2
cmp "$dir/a/etc/corosync/authkey" "$etc/authkey" || fail "the cluster's key was not installed"
[[ $(<"$etc/authkey.old") == "the key of b" ]] || fail "the old key was not kept"
[[ $(stat -c %a "$etc/authkey.old") == 400 ]] || fail "mode of the old key"

echo "# our own corosync.conf is no obstacle"
rm -r "$dir/b/etc/botella"
expect 0 "was created" on b init other --name b --address 127.0.83.2
