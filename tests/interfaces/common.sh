# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with the rig
# Hosts whose networks the real ifupdown configures.  Each has its own network and mount
# namespaces, with an overlay on /etc, so this machine's network and /etc/network are out of reach.
# Their NICs eno1 to eno3 are cables to the bridge "switch" in the test's own network namespace.
source "$srcdir/tests/interfaces/ifupdown.sh"
need ping nsenter
ifupdown_fetch || skip "Debian's package ifupdown cannot be downloaded"

config_of() { within "$1" cat /etc/network/interfaces; }
has_link() { within "$1" ip link show dev "$2" >/dev/null 2>&1; }
reaches() { within "$1" ping -c 1 -W 1 "$2" >/dev/null; }

# The links, addresses and routes of a host.
network_of() {
    within "$1" ip -j address | jq -c 'map([.ifname, .master, .mtu, (.flags | index("UP") != null),
        [.addr_info[] | select(.scope == "global") | "\(.local)/\(.prefixlen)"]]) | sort'
    within "$1" ip route
}

# boot HOST: up to the network.  At first, eno1 has the address 10.0.0.N.
boot() {
    local host=$1 n
    root_of["$host"]='' address_of["$host"]=10.0.0.${host#h}
    own_namespaces "$host"
    mkdir -p "$dir/$host/var-lib"
    within "$host" mount --bind "$dir/$host/var-lib" /var/lib
    ifupdown_mount "$dir/$host/overlay" within "$host"
    # No guest runs, and examining QEMU takes long.
    [[ ! -e /usr/bin/qemu-system-x86_64 ]] ||
        within "$host" mount --bind /bin/false /usr/bin/qemu-system-x86_64
    mkdir -p "$dir/$host"/{botella,corosync}
    for n in botella corosync; do
        within "$host" mount --mkdir --bind "$dir/$host/$n" "/etc/$n"
    done
    within "$host" test -e /etc/network/interfaces ||
        within "$host" tee /etc/network/interfaces >/dev/null <<CONFIG
# Installed with the host.
source /etc/network/interfaces.d/*

auto lo
iface lo inet loopback

auto eno1
iface eno1 inet static
    address 10.0.0.${host#h}/24
    gateway 10.0.0.254
CONFIG
    for n in 1 2 3; do
        plug "$host" "eno$n" switch
        within "$host" ip link set "eno$n" address "02:00:00:00:0${host#h}:0$n"
    done
    within "$host" ifup -a || fail "ifup -a on $host"
}

reboot_host() {
    power_off "$1"
    boot "$1"
    start_daemon "$1"
}

connected() {
    holds 'all(.self or .network == "heard")' on h1 host ls && on h1 interface ls h2 &&
        on h2 interface ls h1
}

start_two_hosts() {
    add_bridges switch
    ip address add 10.0.0.254/24 dev switch
    boot h1
    boot h2
    cluster lab h1 h2 --zone intranet
    wait_until connected
}

# remember HOST, and later unchanged HOST: its file and its network are as they were.
state_of() { config_of "$1" && network_of "$1"; }
remember() { state_of "$1" >"$dir/$1.before"; }
is_unchanged() { state_of "$1" | diff "$dir/$1.before" -; }
unchanged() { is_unchanged "$1" || fail "$1 is not as it was"; }
