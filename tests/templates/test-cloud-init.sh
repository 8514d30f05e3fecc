#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A Debian guest is deployed, and its real cloud-init applies name, addresses, user and key.
source "$(dirname "$0")/../rig/rig.sh"
image=$("$(dirname "$0")/../../lab/debian/build.sh" --cached) ||
    skip "needs the Debian guest: sudo ./setup image"

add_bridges lan
cluster lab a
volume one a --size 4G
expect 0 "" a create debian memory=512M display=none nic.0.network=lan --disk 4M
cp --sparse=always "$image" "$dir/a/one/vms/debian/disk0.img"
expect 0 "" a template debian

key="ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI$(printf %043d 0 | tr 0 A) it's \"ops\": #1"
echo "$key" >"$dir/keys"
cat >"$dir/user-data" <<'YAML'
#cloud-config
runcmd:
  - |
    { echo; hostname; ip -br address; ip route; ip -6 route; id ops; cat ~ops/.ssh/authorized_keys
      echo "root $(df -BG --output=size / | tail -n 1 | tr -d ' ')"; echo end of report
    } >/run/report 2>&1
    cat /run/report >/dev/ttyS0
YAML
expect 0 "" a create 'web_#' --from debian --count 2 --disk 10G --user ops --ssh-keys "$dir/keys" \
    --address 10.77.2.11/24,fd00::11/64 --gateway 10.77.2.1,fd00::1 --dns 10.77.2.2 \
    --user-data "$dir/user-data"
expect 0 "" a start web_2
log=$(a console web_2 --json | jq -r .log)
ln -s "$log" "$dir/console.log"
until=$((SECONDS + 1200))
until grep -qa "^end of report" "$log"; do
    ((SECONDS < until)) || fail "cloud-init has not run the user data"
    sleep 1
done
tr -d '\r' <"$log" >"$dir/report"
for line in '^web-2$' '^eth0 .* 10.77.2.12/24 .*fd00::12/64' '^default via 10.77.2.1 ' \
    '^default via fd00::1 ' '^uid=.*(ops)' "^$key\$" '^root 10G$'; do
    grep -qa -- "$line" "$dir/report" || fail "the guest does not report: $line"
done
