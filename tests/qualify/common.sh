# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# Hosts alpha and beta, with a guest that a qualification must not disturb.
ip link add lan type bridge
cluster bottle a=alpha b=beta --zone here
volume here a b
volume cold
stopped_guest a other
expect 0 "" b start other
bystander=$(qemu_of b other)

# outcomes VERDICT OUTCOME...: of the report that the last expect printed as JSON.
outcomes() {
    jq -r '.checks[] | "# \(.check) \(.host // "-") \(.outcome): \(.detail)"' "$dir/last.out"
    [[ $(jq -r '.verdict, .checks[].outcome' "$dir/last.out" | xargs) == "$*" ]] || fail "not: $*"
}

nothing_is_left() {
    [[ ! -e $dir/a/run/botella/qualify && ! -e $dir/b/run/botella/qualify ]] || fail "a folder"
    reports 1 length a list
    expect 1 "knows no volume" a volume forget botella-qualify --yes
    reports 0 length a failover history
    [[ $(qemu_of b other) == "$bystander" ]] || fail "the other guest was restarted"
    wait_until state_is a other running beta
}
