#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# With a witness, no guest runs at both sites, whichever links are cut, and the loss of the witness
# or of the other site alone pauses nothing.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
lease_s=12
export BOTELLA_SITE_LEASE_MS=$((lease_s * 1000))
two_sites

# Both hosts have one kernel here, and would replace each other's table.
stop_daemon b
echo 'network-lease = off' >>b/etc/botella/botella.conf
start_daemon b
pair_sites
add_bridges lan
mkdir third elsewhere

# A link is FROM-TO, where w is the witness.  Each site has its own path to that.
# link_is up|down LINK
link_is() {
    local from=${2%-*} to=${2#*-} verb=add
    if [[ $to == w ]]; then
        if [[ $1 == up ]]; then ln -sn "$dir/third" "$dir/$from-way"; else rm "$dir/$from-way"; fi
        return
    fi
    [[ $1 == down ]] || verb=del
    ip rule $verb priority 10 to "${address_of[$to]}" ipproto tcp dport $((port - 1)) prohibit
}
cut_links() { for link; do link_is down "$link"; done; }
mend_links() { for link; do link_is up "$link"; done; }

witness_is() { holds ".sites[0].witness.state == \"$2\"" on "$1" site ls; }
is_paused() { holds '.state == "paused" and .paused_by == ["site"]' on "$1" show "$2"; }
is_stopped_in_qemu() { ! runs_on "$@"; }
# Whether the kernel lets the frames of the only guest with a NIC pass.
may_send() {
    nft -j list table bridge botella |
        jq -e 'any(.nftables[].set | select(.name // "" | startswith("lease-")); .elem)'
}
is_mute() { nft list table bridge botella | grep '!= @lease-' && ! may_send; }
is_unbound() { ! nft list table bridge botella | grep lease-; }

protected_guest() {
    new_guest "$1" 4M "${@:2}"
    wait_until a start "$1"
    expect 0 "" a site protect west "$1" --rpo 1h
    wait_until a site sync west "$1"
}
settle() {
    for host in a b; do
        wait_until is_connected $host
        wait_until witness_is $host ok
    done
    wait_until runs_on a other
}
# After a failover, the copy at the first site becomes a replica once it is stopped.
give_up() {
    expect 0 "" a stop "$1"
    wait_until is_no_guest a "$1"
}

protected_guest other nic.0.network=lan
new_guest plain 4M
expect 0 "" a start plain
mend_links a-w b-w

echo "# a witness counts only when both sites use the same"
expect 1 "there is no target" a site set west witness=third
expect 0 "" a target add third "$dir/a-way"
expect 0 "" b target add third "$dir/b-way"
expect 0 "" b target add wrong "$dir/elsewhere"
expect 0 "" a site set west witness=third
wait_until alarm_says a "site west uses no witness"
expect 0 "" b site set east witness=wrong
wait_until alarm_says a "both sites need a target for the same place"
check has_alarm a site.witness_failed
check is_unbound
expect 0 "" b site set east witness=third
expect 3 "is the witness for site east" b target rm third
settle
wait_until no_alarm a site.witness_failed
wait_until may_send

# try_failover GUEST LINK...: with these links cut.
try_failover() {
    local guest=$1 cut=" ${*:2} " began=$SECONDS
    cut_links "${@:2}"
    if [[ $cut != *" b-a "* ]]; then
        expect 3 "is running at site east" b site failover east "$guest" --yes
    elif [[ $cut == *" b-w "* ]]; then
        expect 1 "the witness third cannot be used" b site failover east "$guest" --yes
    else
        expect 0 "" b site failover east "$guest" --no-start --yes
        check is_stopped_in_qemu a "$guest"
        check is_paused a "$guest"
        expect 0 "" b start "$guest"
    fi

    if [[ $cut == *" a-b "* && $cut == *" a-w "* ]]; then
        wait_until is_paused a other
        wait_until is_mute
        wait_until has_alarm a site.waiting
    else
        holds_for $((began + lease_s + 2 - SECONDS)) runs_on a other
        check runs_on a other
        check may_send
    fi
    check runs_on a plain
    mend_links "${@:2}"
    settle
}

case_every_subset() {
    local links=(a-b b-a a-w b-w) cut subset i guest=''
    for ((subset = 0; subset < 16; subset++)); do
        cut=()
        for i in "${!links[@]}"; do ((subset >> i & 1)) && cut+=("${links[i]}"); done
        echo "# cut: ${cut[*]}"
        [[ -n $guest ]] || protected_guest "${guest:=g$subset}"
        try_failover "$guest" "${cut[@]}"

        if is_no_guest b "$guest"; then
            wait_until runs_on a "$guest"
        else
            check is_paused a "$guest"
            give_up "$guest"
            guest=''
        fi
    done
}

case_frozen_daemon() {
    kill -STOP "${running[a]}"
    wait_until is_mute
    kill -CONT "${running[a]}"
    wait_until may_send
    settle

    echo "# the lease and its end outlast botellad"
    cut_links a-b a-w
    wait_until is_paused a other
    wait_until is_mute # a second later
    kill_hard a
    start_daemon a
    holds_for 3 is_mute
    wait_until is_paused a other
    expect 3 "its second site may have taken it over" a resume other

    expect 0 "" a site proceed west --yes
    wait_until runs_on a other
    wait_until is_unbound
    mend_links a-b a-w
    settle
    wait_until may_send
}

case_return_with_the_witness_alone() {
    protected_guest moved
    power_off a
    expect 0 "" b site failover east moved --yes
    cut_links a-b b-a
    power_on a fast
    wait_until runs_on a other
    holds_for 3 is_stopped_in_qemu a moved
    expect 3 "has taken it over" a start moved

    echo "# the second site mends an emptied witness"
    rm third/@sites/*.inviter.json
    wait_until grep -r "$(get .uuid b show moved)" third/@sites
    check is_stopped_in_qemu a moved
    mend_links a-b b-a
    settle
    wait_until is_no_guest a moved
}

case_killed_failover() {
    local worker
    protected_guest stays
    cut_links a-b b-a
    b site failover east stays --yes >failover.log 2>&1 &
    worker=$!
    wait_until is_paused a stays
    kill_hard b
    ! wait $worker || fail "the failover has succeeded"
    start_daemon b
    wait_until runs_on a stays
    check is_no_guest b stays
    mend_links a-b b-a
    settle
}

# A power failure takes the links before the hosts.
case_suspended_without_a_lease() {
    cut_links a-b a-w
    wait_until is_paused a other
    expect 0 "" a snapshot create other awake --memory
    holds_for 2 is_paused a other
    check is_paused a other
    mend_links a-b a-w
    settle

    cut_links a-b a-w
    wait_until is_paused a other
    expect 0 "" a host drain --json
    result '.suspended | tostring | contains("other")'
    result '.power_cut | length == 0'
    mend_links a-b a-w
    check a host undrain
    wait_until runs_on a other
    check grep "guest other: its saved memory is loaded" a.log
    wait_until runs_on a plain
    settle
}

case_without_it_again() {
    expect 0 "" b site set east witness=
    wait_until is_unbound
    cut_links a-b a-w
    holds_for $((lease_s + 2)) runs_on a other
    mend_links a-b a-w
}

run_cases
