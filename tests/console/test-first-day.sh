#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Chromium takes a cluster of one host and a blank LUN to three hosts with a running, backed-up and
# balanced guest.  Once the browser has started, the only commands are the two joins.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=/dev/null
. "$(dirname "$0")/../lab/common.sh"
export builddir=${LAB_BUILD:?}
# shellcheck source=/dev/null
. "${srcdir:?}/tests/console/common.sh"
# shellcheck source=/dev/null
. "$srcdir/tests/interfaces/ifupdown.sh"
test_requires
console_requires
ifupdown_fetch || test_skip "Debian's package ifupdown cannot be downloaded"
trap test_ended EXIT
trap 'exit 1' INT TERM

# Stands in for systemd, which `botella join` has start the services.
start_when_joined() {
    until grep -qs 'Now start' "$LAB_DIR/$1/log/join.log"; do
        lab_alive "$1" || return 0
        sleep 0.5
    done
    lab admit "$1"
    cluster_start "$1"
}

test_say "three machines, of which one is a cluster"
lab down
lab up --hosts 3 --array uml --size 1G --no-cluster
for host in h1 h2 h3; do
    ifupdown_lab_host $host
    node_link $host lan1 btl-lan # for guests, and not configured
    # If it were up, it would answer ARP requests for the address of br0, which is on the same LAN.
    lab_net_on $host ip link set lan1 down
done
on h1 60 botella init office --address "$(cluster_address h1)" --zone intranet
pam_account "$LAB_DIR/h1/etc-botella" admin secret
lab admit h1
cluster_start h1
lab_wait 30 "corosync on h1" cluster_ring_has h1 1
on h1 60 botella grant add user:admin administrator --cluster
start_when_joined h2 &
start_when_joined h3 &

export CONSOLE_DATA=${LAB_DATA:?}/console
mkdir -p "$CONSOLE_DATA/backups"
chmod 755 "$LAB_DATA" "$CONSOLE_DATA"
echo_disk "$CONSOLE_DATA/echo.img"
console_copy "$CONSOLE_DATA/dist"
web_start_lab h1 "$CONSOLE_DATA/dist"
CONSOLE_LAB=${lab_sh:?} CONSOLE_PORTAL=${ARRAY_ADDRESS:?} in_browser first-day
