#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# ./setup check --nvme: three emulated hosts with two NVMe/TCP paths each to the Linux target.
# shellcheck disable=SC2317,SC2016 # functions that are called by name; commands for the hosts
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
LAB_TEST_NAME=nvme
# shellcheck source=tests/lab/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lab/common.sh"
# shellcheck source=tests/nvme/machines.sh
. "$srcdir/tests/nvme/machines.sh"

# holds HOST VERB JQ-CONDITION
holds() { { at "$1" "botella $2 --json" || :; } | jq -e "$3" >/dev/null; }
must_hold() { holds "$@" || test_fail "not $3: $(at "$1" "botella $2 --json")"; }
has_paths() { holds "$1" check "tostring | [scan(\": $2 of 2 paths work\")] | length == 3"; }

# connect HOST [AS]: with the guide's command, and the identity of that host.
connect() {
    local as=${2:-$1}
    at "$1" "echo nqn.2026-11.lab:$as >/etc/nvme/hostnqn
        echo 00000000-0000-4000-8000-00000000000${as#h} >/etc/nvme/hostid
        for port in ${PORTS[*]}; do
            nvme connect -t tcp -a \$port -n $NQN --keep-alive-tmo 3
        done"
    until_true 20 "two paths on $1" has_paths "$1" 2
    # The kernel numbers namespaces in any order.
    at "$1" 'cd /dev; for disk in nvme?n?; do ln -sf $disk ns$(</sys/block/$disk/nsid); done'
}

# Installs the udev rule that `botella check` prints.
follow_advice() {
    { at "$1" 'botella check --json' || :; } |
        jq -r '[.. | objects | select(.file // "" | test("nvme"))][0].lines' |
        at "$1" 'cat >/etc/udev/rules.d/90-botella-nvme.rules
            SYSTEMD_IGNORE_CHROOT=1 /lib/systemd/systemd-udevd --daemon </dev/null 2>/dev/null
            udevadm trigger -w -s nvme; udevadm control --exit
            chmod 666 /dev/kvm'
    must_hold "$1" check 'tostring | test("90-botella-nvme|keep-alive") | not'
}

step_boot() {
    local host
    machines_prepare
    target_on
    for host in h1 h2 h3; do host_on $host; done
    LAB_DAEMON_ENV=BOTELLA_ACCEL=kvm cluster_start_all
}

step_settings() {
    connect h1
    refused 1 'resend old writes after a reconnect' at h1 'mkfs.botella --label x /dev/ns1'
    follow_advice h1
    connect h2
    follow_advice h2
    must_hold h1 'lun initiators' 'any(. == { name: "nqn.2026-11.lab:h1", transport: "nvme" })'
    must_hold h1 'lun ls' '.warnings == [] and (.luns | map([.paths, .content]) | unique) ==
        [[2, "empty"]] and (.luns | map(.id[:4]) | sort) == ["0201", "0ab0", "0ab0"]'
    refused 1 'no usable NVMe reservations' at h1 'mkfs.botella --label x /dev/ns3'
}

step_format() {
    local host
    at h1 'mkfs.botella --label fast --zone intranet /dev/ns1'
    mount_volume h1
    connect h3 h1
    follow_advice h3
    refused 32 "'h1' has the same NVMe host ID" mount_volume h3
    at h1 'pkill -STOP -f "^[^ ]*mount.botella "; pkill -KILL -f "^[^ ]*mount.botella "'
    refused 32 "'h1' has the same NVMe host ID" mount_volume h3 # also without heartbeats
    at h3 'nvme disconnect-all'
    mount_options=,rejoin remount h1
    connect h3
    follow_advice h3
    for host in h2 h3; do mount_volume $host; done
    for host in h1 h2 h3; do until_true 20 "the volume on $host" volume_seen $host; done
    must_hold h1 'host facts h1' \
        '.luns[0] | .transport == "nvme" and [.paths[].state] == ["up", "up"]'
}

# The administrator, who pulls and reconnects the cables that qualify asks for.
tend_cables() {
    local line address action
    while read -r line; do
        echo "   $line"
        [[ $line =~ on\ (h.),\ ([a-z]+)\ the\ cable\ of\ path\ ([a-z0-9]+) ]] || continue
        set -- "${BASH_REMATCH[@]:1}"
        [[ $2 == pull ]] && action=add || action=delete
        address=$(at "$1" "grep -oP '^traddr=\\K[0-9.]+' /sys/block/$3/device/address" </dev/null)
        at "$1" "ip route $action blackhole $address" </dev/null
    done
}

step_qualify() {
    local log=$LAB_DIR/h1/log/qualify.log
    : >"$log"
    on h1 200 sh -c "botella qualify /dev/ns2 h1 h2 --yes --output $LAB_DIR/report >>$log 2>&1" &
    tail -n +1 -f --pid $! "$log" | tend_cables
    jq -e '.verdict == "safe" and (.fencing | test("and abort"))' "$LAB_DIR/report"
}

pool_mib() { at array 'du -m /pool/2' | cut -f 1; }
pool_is_below() { (($(pool_mib) < $1)); }

step_full_namespace() {
    local used write='dd if=/tmp/data of=/vmfs/thin/data bs=1M oflag=direct conv=fsync status=none'
    at h1 'botella volume create thin /dev/ns2 --quick'
    at h1 'yes 2>&- | head -c 16M >/tmp/data'
    at array "mount -o remount,size=$(($(pool_mib) + 8))M /pool"
    at h1 "$write" &
    until_true 20 "the alarm" holds h1 status '.alarms | tostring | test("no space left")'
    at array 'mount -o remount,size=512M /pool'
    wait $! || : # it has failed, unless the journal was the first to find no space
    at h1 "$write"
    at h2 'yes 2>&- | head -c 16M | cmp - /vmfs/thin/data'
    used=$(pool_mib)
    at h1 'rm /vmfs/thin/data'
    until_true 20 "deallocation" pool_is_below $((used - 8))
    at h1 'botella volume retire thin --yes && fsck.botella /dev/ns2'
}

pve() {
    on h3 60 env BOTELLA_ROOT= STORAGE_CFG=/tmp/storage.cfg \
        perl -T -I"$srcdir/tests/pve/stand-in" "$srcdir/tests/pve/call.pl" "$@"
}

step_proxmox() {
    at h3 "cp -r ${srcdir@Q}/integrations/pve/{Botella,PVE} /usr/share/perl5; : >/tmp/storage.cfg"
    pve add san source label:thin path /mnt/san content images
    at h3 "echo data 1<>$(pve path "$(pve vdisk_alloc san 100 raw - 1024)"); umount /mnt/san"
    pve storage_info | jq -e '.san.active == 1'
    at h3 'grep -qa data /mnt/san/images/100/*.raw; umount /mnt/san'
}

# writes_on HOST same|new: the guest goes on there, in the same boot as before or in a new one.
writes_on() {
    local now=same
    goes_on "$1" 50 "$(last_of_all)"
    [[ $(last_boot) == "$boot" ]] || now=new
    [[ $now == "$2" ]] || test_fail "the guest's boot is $now"
    boot=$(last_boot)
}

step_migrate() {
    refused 1 'can only hold a volume' \
        at h1 'botella create raw memory=32M disk.0.lun=/dev/ns3; botella start raw --on h1'
    make_guest h1 memory=128M migrate.bandwidth=2M \
        "boot.append=console=ttyS0 quiet no_timer_check panic=-1 \
        $GUEST_FRUGAL guest.ip=$GUEST_IP guest.pause_ms=100"
    boot=$(last_boot)
    on h1 120 botella migrate web h2
    writes_on h2 same
    at h2 'botella volume restart fast'
    writes_on h2 same
}

set_ana() { at array "echo $2 >/sys/kernel/config/nvmet/ports/$1/ana_groups/1/ana_state"; }

# h1 changes locks meanwhile.
step_paths() {
    local n load
    on h1 120 bash -ec "until rm /tmp/stop 2>/dev/null; do
        mkdir $VOLUME/load; sync $VOLUME/load; rmdir $VOLUME/load; done" &
    load=$!
    for n in 1 2; do
        set_ana $n optimized
        set_ana $((3 - n)) inaccessible
        writes_on h2 same
        set_ana $((3 - n)) non-optimized
        at array "ip rule add from ${PORTS[n - 1]} blackhole"
        until_true 20 "the path alarm" holds h2 status '.alarms | tostring | test("failed path")'
        writes_on h2 same
        at array "ip rule delete from ${PORTS[n - 1]} blackhole"
        for host in h1 h2 h3; do until_true 20 "two paths on $host" has_paths $host 2; done
    done
    at h1 'touch /tmp/stop'
    wait $load || test_fail "lock changes have failed"
}

# Its cable is pulled first, so that its kernel holds writes when it wakes up.
step_freeze() {
    local before
    before=$(events_so_far h2)
    node_cut h2 san down
    sleep 1
    node_freeze h2
    cpus_stop h2
    writes_on h3 new
    node_cut h2 san up
    node_thaw h2
    until_true 20 "h2 to notice the fence" has_lost h2 "$before"
    until_true 20 "two paths on h2" has_paths h2 2
    refused 1 'Invalid exchange' at h2 'dd if=/dev/zero of=/dev/ns1 count=1 oflag=direct'
    mount_options=,rejoin remount h2
    writes_on h3 same
}

step_kill() {
    at h1 'botella set web failover.hosts=h1'
    kill_host h3
    writes_on h1 new
}

has_two_keys() {
    at h1 'nvme resv-report -e -o json /dev/ns1' | jq -e '[.regctl, .rtype] == [2, 5]'
}

step_target_restart() {
    node_kill array
    until_true 30 "the end of the array" node_is_dead array
    target_on
    until_true 50 "new records" is_beyond $(($(last_of_all) + 20))
    until_true 20 "the reservation" has_two_keys
}
is_beyond() { (($(last_of_all) >= $1)); }

step_verdict() { judge h1 --least 20; }

[[ ${BASH_SOURCE[0]} == "$0" ]] || return 0
exec </dev/null
test_requires
command -v nvme >/dev/null || test_skip "needs nvme-cli"
trap test_ended EXIT INT TERM
for step in boot settings format qualify full_namespace proxmox migrate paths freeze kill \
    target_restart verdict; do
    test_say "$step"
    "step_$step"
done
