# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# Two hosts with the volumes "here" and "cold".

folder() { echo "$dir/a/here/vms/$1"; }
# listed GUEST JQ: applied to its snapshots.
listed() { b snapshot ls "$1" --json | jq -r "$2" | xargs; }
state_of() {
    b list --json | jq -r --arg name "$1" '.[] | select(.name == $name) |
        if .suspended then "suspended" else "\(.state) \(.host // "")" end' | xargs
}
has_state() { [[ $(state_of "$1") == "$2" ]]; }
# write FILE MIB [OFFSET-MIB]
write() {
    dd if=/dev/urandom of="$1" bs=1M count="$2" seek="${3:-0}" conv=notrunc,fsync status=none
}

ip link add lan type bridge
cluster bottle a=alpha b=beta --zone here
volume here a b
volume cold a b
