# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # dir, builddir and running are set by tests/cli/common.sh
# Hosts whose networks the real ifupdown configures.  Each has its own network, mount and PID
# namespaces, with an overlay on /etc, so this machine's network and /etc/network are out of reach.
# Their NICs eno1 to eno3 are cables to the bridge "switch" in the test's own network namespace.
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cli/mounts.sh"
# shellcheck source=tests/interfaces/ifupdown.sh
source "$(dirname "${BASH_SOURCE[0]}")/ifupdown.sh"
need jq ip ping nsenter
ifupdown_fetch || skip "Debian's package ifupdown cannot be downloaded"
own_network
declare -A init_of

inside() { nsenter -t "${init_of[$1]}" -m -n -p -- "${@:2}"; }
on() { inside "$1" "$builddir/cli/botella" "${@:2}"; }
holds() { on "$1" "${@:3}" --json | jq -e "$2" >/dev/null; }
# assert HOST FILTER COMMAND...: jq's filter holds for the command's JSON.
assert() { holds "$@" || fail "$1: botella ${*:3}: not $2: $(on "$1" "${@:3}" --json | jq -c .)"; }
config_of() { inside "$1" cat /etc/network/interfaces; }
has_link() { inside "$1" ip link show dev "$2" >/dev/null 2>&1; }
reaches() { inside "$1" ping -c 1 -W 1 "$2" >/dev/null; }
found_init() { init_of[$1]=$(pgrep -P "${running[$1]}"); }

# The links, addresses and routes of a host.
network_of() {
    inside "$1" ip -j address | jq -c 'map([.ifname, .master, .mtu, (.flags | index("UP") != null),
        [.addr_info[] | select(.scope == "global") | "\(.local)/\(.prefixlen)"]]) | sort'
    inside "$1" ip route
}

start_botellad() {
    inside "$1" setsid -f "$builddir/daemon/botellad" --stderr >>"$dir/$1.log" 2>&1
    wait_until on "$1" host ls
}

# boot HOST: up to the network.  At first, eno1 has the address 10.0.0.N.
boot() {
    local host=$1 n
    unshare --net --mount --pid --fork --kill-child --mount-proc \
        bash -c 'trap : CHLD; while :; do sleep infinity & wait $!; done' 2>/dev/null &
    running[$host]=$!
    wait_until found_init "$host"
    wait_until inside "$host" grep -q bash /proc/1/comm
    mkdir -p "$dir/$host/var-lib"
    inside "$host" mount --bind "$dir/$host/var-lib" /var/lib
    inside "$host" mount -t tmpfs tmpfs /run
    ifupdown_mount "$dir/$host/overlay" inside "$host"
    # No guest runs, and examining QEMU takes long.
    [[ ! -e /usr/bin/qemu-system-x86_64 ]] ||
        inside "$host" mount --bind /bin/false /usr/bin/qemu-system-x86_64
    mkdir -p "$dir/$host"/{botella,corosync}
    for n in botella corosync; do
        inside "$host" mount --mkdir --bind "$dir/$host/$n" "/etc/$n"
    done
    inside "$host" test -e /etc/network/interfaces ||
        inside "$host" tee /etc/network/interfaces >/dev/null <<CONFIG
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
        ip link del "$host-$n" 2>/dev/null || true
        ip link add "$host-$n" up master switch type veth \
            peer name "eno$n" address "02:00:00:00:0${host#h}:0$n" netns "${init_of[$host]}"
    done
    inside "$host" ifup -a || fail "ifup -a on $host"
}

power_off() {
    kill -9 "${init_of[$1]}"
    wait "${running[$1]}" 2>/dev/null || true
}

reboot_host() {
    power_off "$1"
    boot "$1"
    start_botellad "$1"
}

connected() {
    holds h1 'all(.self or .network == "heard")' host ls && on h1 interface ls h2 &&
        on h2 interface ls h1
}

start_two_hosts() {
    begin interfaces
    ip link add switch up type bridge || skip "needs bridges"
    ip address add 10.0.0.254/24 dev switch
    boot h1
    boot h2
    on h1 init lab --name h1 --address 10.0.0.1 --zone intranet >/dev/null
    start_botellad h1
    on h1 join --token --zone intranet 2>/dev/null | on h2 join - --name h2 >/dev/null
    start_botellad h2
    wait_until connected
}

# remember HOST, and later unchanged HOST: its file and its network are as they were.
state_of() { config_of "$1" && network_of "$1"; }
remember() { state_of "$1" >"$dir/$1.before"; }
is_unchanged() { state_of "$1" | diff "$dir/$1.before" -; }
unchanged() { is_unchanged "$1" || fail "$1 is not as it was"; }
