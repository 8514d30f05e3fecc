#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Host b loses its networks.  The guests that nobody can reach resume on a, with their memory.
source "$(dirname "$0")/../rig/rig.sh"

# add_port HOST BRIDGE CABLE: the other end is called HOST-CABLE.
add_port() {
    ip link add "$1-$3" up type veth peer name "$3-up" netns "$1"
    within "$1" sh -ec "ip link show $2 >/dev/null 2>&1 || ip link add $2 up type bridge
        ip link set $3-up master $2 up"
}

# cables up|down CABLE...
cables() { for cable in "${@:2}"; do ip link set "$cable" "$1"; done; }

# talker GUEST [KEY=VALUE...]: it runs on b, prints "B" at each boot, and halts.
talker() {
    stopped_guest b "$@" boot.order=disk
    printf '%b%502s\x55\xaa' '\xba\xf8\x03\xb0B\xee\xfa\xf4' '' |
        dd of="b/v/vms/$1/disk0.img" conv=notrunc,fsync status=none
    wait_until b start "$1" --on b
    wait_until grep B "$(console_log b "$1")"
}
boots_of() { cat "$dir"/?/var/lib/botella/log/"$1".console.log | tr -cd B | wc -c; }

offers() { jq -se "any(.offers | length == $1)" b/v/.cluster/letter-*.json; }
has_no_letters() { ! compgen -G 'a/v/.cluster/letter-*'; }

plug_all_in() {
    cables up a-front b-front b-lan
    wait_until shares v a b
    wait_until has_no_letters
}

case_a_only_unreachable_guests_leave() {
    local guest
    local -A pid_of
    talker web nic.0.network=front start.order=2
    talker db nic.0.network=front start.order=1
    talker two-nics nic.0.network=front nic.1.network=back
    talker no-nic
    talker pinned nic.0.network=front migrate=off
    talker manual nic.0.network=front failover=off
    talker unsavable nic.0.network=front
    echo "nic.1.network = front" >>b/v/vms/unsavable/guest.conf # a change that is pending
    for guest in web db two-nics no-nic pinned manual unsavable; do
        pid_of[$guest]=$(qemu_of b $guest)
    done

    echo "# no host has the link; the bridge back keeps one of its two ports"
    cables down b-lan a-front b-front b-back
    wait_until offers 3
    sleep 20
    for guest in web db; do is "$(qemu_of b $guest)" "${pid_of[$guest]}" "QEMU of $guest"; done

    echo "# a has it again"
    cables up a-front
    for guest in web db; do
        wait_until runs_on a $guest
        check grep "guest $guest: its saved memory is loaded" a.log
        check test ! -e "/proc/${pid_of[$guest]}"
    done
    wait_until grep "guest unsavable stays on this host" b.log
    for guest in two-nics no-nic pinned manual unsavable; do
        check runs_on b $guest
        is "$(qemu_of b $guest)" "${pid_of[$guest]}" "QEMU of $guest"
        expect 0 "" b stop $guest
    done
    is "$(grep -c 'suspending it for host a' b.log)" 3 "suspensions"

    plug_all_in
    for guest in web db; do
        wait_until state_is b $guest running a
        is "$(boots_of $guest)" 1 "boots of $guest"
        expect 0 "" b stop $guest
    done
    check no_alarm a guest.restarted
}

# It may be too late to cancel the suspension.
case_b_link_returns_halfway() {
    talker mail nic.0.network=front
    echo memory.paused >b/run/botella/debug-stop
    cables down b-lan b-front
    wait_until is_halted b

    cables up b-lan b-front
    kill -CONT "${running[b]}"
    wait_until grep "guest mail\(: its saved memory is loaded\| stays on this host\)" a.log b.log
    plug_all_in
    wait_until state_is a mail running
    is "$(boots_of mail)" 1 "boots"
    expect 0 "" a stop mail
}

case_c_taker_and_botellad_die() {
    talker shop nic.0.network=front
    echo memory.suspended >b/run/botella/debug-stop
    cables down b-lan b-front
    wait_until is_halted b

    power_off a
    kill_hard b
    start_daemon b
    wait_until grep "guest shop: its saved memory is loaded" b.log
    wait_until runs_on b shop
    is "$(boots_of shop)" 1 "boots"
}

wire a b
for host in a b; do
    add_port $host front front
    add_port $host back back
done
add_port b back spare
cluster lab a b --zone z
volume v a b
run_cases
