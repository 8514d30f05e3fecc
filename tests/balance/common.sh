# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# For the tests of load balancing, whose zone is "here".

# plans FILTER [HOST]: holds for the zone's plan.
plans() { on "${2:-h2}" balance plan here --json | jq -e ".zones[0] | $1"; }
must_plan() { plans "$@" >/dev/null || fail "not true: $1: $(on h2 balance plan here --json)"; }
# Looking ten times a second would be load itself.
slowly() { "$@" || ! sleep 0.9; }
await_plan() { wait_until slowly plans "$@"; }
# moved: the events of balancing's migrations, as a JSON array.
moved() {
    on h2 events --limit 500 --json | jq -c '[.events[] | select(.event == "balance.moved")]'
}
has_moved() { moved | jq -e "$1"; }
host_of() { on h2 show "$1" --json | jq -r .host; }
