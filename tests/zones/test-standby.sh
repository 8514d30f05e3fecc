#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Hosts of two zones fail in turn: the standby takes the guests of the first only, and those of
# the second once it is released.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=tests/zones/hosts.sh
source "$(dirname "$0")/hosts.sh"
own_network
begin standby

add_host spare intranet,dmz --standby
add_host core intranet
add_host edge dmz
add_volume inner intranet core spare
add_volume outer dmz edge spare
expect 0 "" on core create payroll memory=32M --disk 8M
expect 0 "" on edge create www memory=32M --disk 8M
expect 0 "" on core start payroll --on core
expect 0 "" on edge start www --on edge
wait_until holds spare '[.hosts[] | select(.network == "heard")] | length == 2' status

# power_off HOST VOLUME
power_off() {
    kill_hard "$1"
    kill_guests "$1"
    kill_hard "mount-$1-$2"
}
runs_on_spare() {
    holds spare "any(.name == \"$1\" and .state == \"running\" and .held)" list >/dev/null
}

power_off edge outer
wait_until runs_on_spare www
assert core '.serving == "dmz"' host show spare
expect 3 "zone" on core migrate payroll spare

power_off core inner
wait_until holds spare 'any(.events[]; .guest == "payroll" and
    (.event | startswith("failover.")) and (.text | contains("zone")))' events --limit 1000
! runs_on_spare payroll || fail "the standby runs guests of two zones"

expect 0 "" on spare stop www
! runs_on_spare payroll || fail "the standby changed its zone without a release"
expect 0 "" on spare zone release spare
wait_until runs_on_spare payroll
assert spare '.serving == "intranet"' host show
