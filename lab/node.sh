# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Nodes of the lab: making, killing, freezing, cutting them off.  Uses lab/lib.sh.

# Process 1 of a node: reaps what is orphaned in there and waits to be killed.
node_holder='trap : CHLD; while :; do sleep infinity & wait $!; done'

# node_start NODE: namespaces and cgroup; no links yet.
node_start() {
    local node=$1 cgroup
    mkdir -p "$LAB_DIR/$node"
    cgroup=$(lab_cgroup_root)/$node
    mkdir -p "$cgroup"
    rm -f "$LAB_DIR/$node/pid"
    (
        lab_close_inherited
        echo "$BASHPID" >"$cgroup/cgroup.procs"
        [[ $node != net ]] || { exec 3<"$LAB_IN_USE" && flock --shared 3; }
        # The holder's process id as seen from here: it stays the child of unshare --fork.
        exec unshare --mount --net --uts --ipc --pid --fork --kill-child --mount-proc --propagation private \
            bash -c "$node_holder" "lab-$node" </dev/null >/dev/null 2>&1
    ) &
    disown
    lab_wait 10 "namespaces of $node" node_find_holder "$node"
    lab_on "$node" hostname "$node"
    lab_net_on "$node" ip link set lo up
}

# Writes the holder's process id once it is there: the only one of its cgroup with process id 1 inside.
node_find_holder() {
    local pid
    while read -r pid; do
        if [[ $(awk '/^NSpid:/ { print NF, $NF }' "/proc/$pid/status" 2>/dev/null) == "3 1" ]]; then
            echo "$pid" >"$LAB_DIR/$1/pid"
            return 0
        fi
    done <"$(lab_cgroup_root)/$1/cgroup.procs"
    return 1
}

# node_link NODE INTERFACE BRIDGE [ADDRESS/LEN]: a cable from the node to a bridge of "net".
node_link() {
    local node=$1 ifname=$2 bridge=$3 address=${4:-} net pid
    net=$(lab_pid net)
    pid=$(lab_pid "$node")
    # That of a host which has just died may still be there: its namespace ends when its last process has.
    nsenter -t "$net" -n ip link del "$node-$ifname" 2>/dev/null || :
    nsenter -t "$net" -n ip link add "$node-$ifname" type veth peer name "$ifname" netns "/proc/$pid/ns/net"
    nsenter -t "$net" -n ip link set "$node-$ifname" master "$bridge" up
    lab_net_on "$node" ip link set "$ifname" up
    [[ -z $address ]] || lab_net_on "$node" ip addr add "$address" dev "$ifname"
}

# No end of its cables is left on the bridges.
node_is_unplugged() { ! lab_net_on net ip -brief link show | grep -q "^$1-"; }

node_net_start() {
    local bridge
    node_start net
    for bridge in btl-lan btl-san; do
        lab_net_on net ip link add "$bridge" type bridge forward_delay 0 mcast_snooping 0
        lab_net_on net ip link set "$bridge" up
    done
    lab_net_on net ip addr add "$LAN_OBSERVER/24" dev btl-lan
    lab_net_on net ip addr add "$SAN_OBSERVER/24" dev btl-san
}

# node_host_start HOST NUMBER: a host with its own folders, both links, a bridge for guests, our programs and the documented firewall.
node_host_start() {
    local host=$1 number=$2 dir=$LAB_DIR/$1
    mkdir -p "$dir"/{log,etc-botella,etc-corosync,var-lib-corosync,var-lib-botella,sbin-upper,sbin-work,dev-upper,dev-work,console}
    node_start "$host"
    lab_on "$host" bash -euc '
        dir=$1
        mkdir -p /etc/botella /etc/corosync /var/lib/corosync /var/lib/botella /var/log/corosync
        mount --bind "$dir/etc-botella" /etc/botella
        mount --bind "$dir/etc-corosync" /etc/corosync
        mount --bind "$dir/var-lib-corosync" /var/lib/corosync
        mount --bind "$dir/var-lib-botella" /var/lib/botella
        # `botella interface add` must not find the configuration of this machine.
        [[ ! -d /etc/network ]] || mount -t tmpfs -o mode=755 tmpfs /etc/network
        # A /dev of its own, for /dev/log: what mount.botella has to say goes to syslog.
        mount -t overlay -o "lowerdir=/dev,upperdir=$dir/dev-upper,workdir=$dir/dev-work" overlay /mnt
        mount --rbind /dev/pts /mnt/pts
        mount --move /mnt /dev
        mount -t tmpfs -o mode=755 tmpfs /dev/shm
        # Whatever its environment, no program of a node finds the watchdog of the machine.
        [[ ! -d /sys/class/watchdog ]] || mount -t tmpfs -o ro tmpfs /sys/class/watchdog
        mount -t tmpfs -o mode=755 tmpfs /var/log/corosync
        # mount(8) looks for its helpers in /sbin only.
        mount -t overlay -o "lowerdir=/usr/sbin,upperdir=$dir/sbin-upper,workdir=$dir/sbin-work" overlay /usr/sbin
        for program in mount.botella mkfs.botella fsck.botella; do
            ln -sf "${dir%/*}/bin/$program" "/usr/sbin/$program"
        done
        for program in mount.fuse.botella umount.fuse.botella umount.fuse; do
            ln -sf mount.botella "/usr/sbin/$program"
        done
        mkdir -p /vmfs
        mount -t tmpfs -o mode=755 tmpfs /vmfs
        # Last: the state folder of the lab is below /run and stays visible through a bind mount.
        lab=${dir%/*}
        mkdir -p "$dir/run"
        mount -t tmpfs -o mode=755 tmpfs "$dir/run"
        mkdir -p "$dir/run/${lab#/run/}" "$dir/run/lock"
        mount --bind "$lab" "$dir/run/${lab#/run/}"
        mount -n --move "$dir/run" /run
    ' bash "$dir"
    lab_spawn "$host" "$dir/log/syslogd.log" busybox syslogd -n -O "$dir/log/syslog.log"
    lab_wait 10 "the log of $host" lab_on "$host" test -S /dev/log
    node_link "$host" san0 btl-san "$SAN_PREFIX.$((10 + number))/24"
    node_link "$host" lan0 btl-lan
    # Guests and the host share the bridge br0.
    lab_net_on "$host" ip link add br0 type bridge forward_delay 0 mcast_snooping 0
    lab_net_on "$host" ip link set lan0 master br0
    lab_net_on "$host" ip link set br0 up
    lab_net_on "$host" ip addr add "$LAN_PREFIX.$((10 + number))/24" dev br0
    lab_net_on "$host" nft -f "$lab_top/docs/examples/botella.nft" ||
        echo "lab: $host runs without a firewall, as this kernel cannot load it" >&2
}

# node_firewall_open HOST tcp|udp PORT: for a test that needs more than the documented ports.
node_firewall_open() { lab_net_on "$1" nft add rule inet botella_ports input "$2" dport "$3" accept; }

# The folders that binding needs exist on the machine only while labs run, if they were not there before.  Removing one
# would unmount what other labs have bound on it in their namespaces: the last lab removes what any of them made.
node_dirs_make() { lab_locked /etc node_dirs_make_alone; }
node_dirs_make_alone() {
    local path
    for path in /etc/botella /etc/corosync /var/lib/corosync /var/lib/botella /var/log/corosync /vmfs; do
        [[ -d $path ]] && continue
        # Noted first: a lab that is killed in between leaves nothing unknown.
        echo "$path" >>"$LAB_DIRS_MADE"
        mkdir -p "$path"
    done
}

node_dirs_remove() { lab_locked /etc node_dirs_remove_alone; }
node_dirs_remove_alone() {
    local path
    [[ -e $LAB_DIRS_MADE ]] || return 0
    ! lab_others_run || return 0
    while read -r path; do
        [[ ! -d $path ]] || rmdir "$path" 2>/dev/null || lab_say "$path is not empty, left where it is"
    done <"$LAB_DIRS_MADE"
    rm -f "$LAB_DIRS_MADE"
}

# Its processes are dying when this returns; node_is_dead tells when they are gone.
node_kill() { echo 1 >"$(lab_cgroup_root)/$1/cgroup.kill"; }
# node_kill_timed NODE: kills it and prints its time of death for the judge.  When the kill returns every thread has SIGKILL pending and
# runs no more of its program.  node_is_dead can be seconds later, after the failover: process 1 waits for all others to be reaped.
node_kill_timed() { node_kill "$1" && "$LAB_BUILD/lab/demo-check" --now; }
node_is_dead() { grep -qx 'populated 0' "$(lab_cgroup_root)/$1/cgroup.events"; }
node_freeze() { echo 1 >"$(lab_cgroup_root)/$1/cgroup.freeze"; }
node_thaw() { echo 0 >"$(lab_cgroup_root)/$1/cgroup.freeze"; }

node_has_network() {
    local pid
    pid=$(lab_pid "$1") && [[ -e /proc/$pid/ns/net ]]
}

# node_cut NODE lan|san|all up|down
node_cut() {
    local ifname why
    for ifname in lan0 san0; do
        [[ $2 == all || $2 == "${ifname%0}" ]] || continue
        # The cables of a host that was killed go with its network namespace, which can be long before node_is_dead.
        why=$(lab_net_on net ip link set "$1-$ifname" "$3" 2>&1) || ! node_has_network "$1" || lab_die "$why"
    done
}

# Removes a cgroup and all below it; its processes must be dead or dying.
cgroup_remove() {
    local dir
    [[ -d $1 ]] || return 0
    find "$1" -depth -type d | while read -r dir; do
        lab_wait 10 "the processes in $dir" cgroup_rmdir "$dir" || :
    done
    [[ ! -d $1 ]]
}
cgroup_rmdir() { rmdir "$1" 2>/dev/null || [[ ! -d $1 ]]; }
