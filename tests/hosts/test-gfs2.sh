#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two Debian guests on different hosts mount GFS2 on two raw LUNs: one that is only shared, and one
# with reservations, which fence_scsi uses.  One guest goes on writing after the other's host is
# killed.  The guests have the machines' disk, names and addresses.
# shellcheck source=tests/hosts/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/hosts/writers.sh
. "$srcdir/tests/hosts/writers.sh"

# shellcheck disable=SC2317 # called by test_ended
test_logs() {
    local name
    tail -n 20 "$LAB_DIR"/h*/var-lib-botella/log/*.log || :
    for name in m1 m2; do
        ! machine_is_up $name || at $name 'journalctl -n 60 --no-pager' || :
        machine_hang_up $name
    done
}

# Unpacked, as its package depends on the libraries of all other agents.
fetch_fence_scsi() {
    local folder=$LAB_DATA/agents
    mkdir "$folder"
    (cd "$folder" && "${BOTELLA_ONLINE:-env}" apt-get -qq -o APT::Sandbox::User=root download \
        {fence-agents,libcurl3-gnutls,python3-{pexpect,ptyprocess,pycurl}}/bookworm) ||
        test_skip "needs fence-agents of Debian 12"
    printf '%s\n' "$folder"/*.deb | xargs -I{} dpkg-deb -x {} "$folder"
    tar -C "$folder" -cf "$LAB_DATA/agents.tar" usr/{sbin/fence_scsi,share/fence,lib}
}

# start_guest NAME HOST: LUNs 1 and 2 are shared, and 3 and 4 are the system disks.
start_guest() {
    local root=$((2 + ${1#m}))
    dd if="$machines/root.img" of="$LAB_DATA/lun$root.img" bs=1M conv=notrunc,sparse status=none
    on "$2" 60 botella create "$1" memory=768M display=none boot.kernel=vmlinuz boot.initrd=initrd \
        "boot.append=$(machine_cmdline "$1")" nic.0.network=br0 "disk.0.lun=$(array_source $root)" \
        "disk.1.lun=$(array_source 1)" disk.1.shared=yes \
        "disk.2.lun=$(array_source 2)" disk.2.shared=yes disk.2.bus=scsi disk.2.reservations=yes
    on "$2" 60 cp "$machines"/{vmlinuz,initrd} "$VOLUME/vms/$1/"
    on "$2" 60 botella start "$1"
}

corosync_conf() {
    local n
    printf '%s\n' 'totem {' 'version: 2' 'cluster_name: guests' 'token: 30000' '}' \
        'quorum {' 'provider: corosync_votequorum' 'two_node: 1' '}' 'nodelist {'
    for n in 1 2; do
        printf '%s\n' 'node {' "name: m$n" "nodeid: $n" "ring0_addr: $(machine_address m$n)" '}'
    done
    echo '}'
}

join_cluster() {
    until_true 600 "$1 to boot" machine_is_up "$1"
    machine_ssh "$1" 'tar -x -C /' <"$LAB_DATA/agents.tar"
    corosync_conf | machine_ssh "$1" 'cat >/run/corosync.conf'
    machine_ssh "$1" 'mkdir -p /etc/dlm && cat >/etc/dlm/dlm.conf' <<'END'
protocol=tcp
enable_startup_fencing=0

device scsi fence_scsi devices=/dev/sda power_timeout=60
connect scsi node=1 key=1
connect scsi node=2 key=2
END
    at "$1" "fence_scsi --action on --devices /dev/sda --key ${1#m} &&
        echo 'COROSYNC_OPTIONS=\"-c /run/corosync.conf\"' >/etc/default/corosync &&
        systemctl restart corosync && modprobe -a dlm gfs2 &&
        mount -t configfs none /sys/kernel/config && udevadm settle && dlm_controld"
}

sees_both_nodes() { [[ $(at "$1" 'sleep 1; dlm_tool status' | grep -c '^node . M') == 2 ]]; }
mount_both() {
    until_true 120 "both nodes in dlm_controld on $1" sees_both_nodes "$1"
    at "$1" 'mount --mkdir -t gfs2 /dev/vdb /shared && mount --mkdir -t gfs2 /dev/sda /reserved'
}

# Both guests append numbered lines to the same files, and print each number once it is durable.
# Between nodes, O_APPEND is atomic only under a lock of the program (gfs2_file_write_iter()).
start_writer() {
    : >"$LAB_DIR/$1.acked"
    machine_ssh "$1" "perl - $1" >>"$LAB_DIR/$1.acked" 2>&1 <<'END' &
use Fcntl qw(:DEFAULT :flock);
$| = 1;
my @files = map {
    sysopen my $file, "/$_/log", O_WRONLY | O_CREAT | O_APPEND | O_SYNC or die "error: $_: $!";
    $file;
} qw(shared reserved);
for (my $n = 1; !-e '/run/stop'; $n++) {
    for (@files) {
        flock $_, LOCK_EX and syswrite $_, "$ARGV[0] $n\n" and flock $_, LOCK_UN
            or die "error: line $n: $!";
    }
    print "$n ", time, "\n";
    select undef, undef, undef, 0.1;
}
END
}
# all_there READER WRITER
all_there() {
    local file
    for file in /shared/log /reserved/log; do
        at "$1" "cat $file" | awk -v name="$2" -v acked="$(acked "$2")" \
            '$1 == name && $2 != ++n { bad = 1 } END { exit bad || n < acked }' ||
            test_fail "$1 misses $2's lines 1 to $(acked "$2") in $file: $(at "$1" "cat $file")"
    done
    test_say "$2: $(acked "$2") lines; longest pause: $(longest_pause "$2") s"
}
runs_on_host() { on h2 20 botella list | grep -q "^$1  *running .*$2" || { sleep 1 && false; }; }

three_hosts() {
    machines_prepare
    lab down
    lab up --hosts 3 --array uml --luns 5 --profile safe
    array_favor
    fetch_fence_scsi
    on h1 120 mkfs.botella --label fast --zone intranet "$(array_source)"
    for host in h1 h2 h3; do
        mount_volume $host
        until_true 20 "botellad on $host to see the volume" volume_seen $host
    done
    start_guest m1 h1
    start_guest m2 h2
}

format() {
    test_say "two file systems"
    at m1 'mkfs.gfs2 -qOK -p lock_dlm -j 2 -J 8 -r 1024 -t guests:shared /dev/vdb &&
        mkfs.gfs2 -qOK -p lock_dlm -j 2 -J 8 -r 1024 -t guests:reserved /dev/sda'
    mount_both m1
    mount_both m2
}

lose_host() {
    start_writer m1
    start_writer m2
    both writes_on
    test_say "m1's host is killed"
    kill_host h1
    machine_hang_up m1
    until_true 180 "fence_scsi" at m2 'sleep 2; sg_persist -n -k /dev/sda | grep -q " 1 registered"'
    writes_on m2
    at m2 'touch /run/stop'
    wait
    all_there m2 m1
    all_there m2 m2
}

come_back() {
    test_say "m1 is restarted on the standby, and stays fenced until it registers"
    until_true 120 "m1 on h3" runs_on_host m1 h3
    until_true 600 "m1 to boot" machine_is_up m1
    refused 1 'Invalid exchange' at m1 \
        'dd if=/dev/zero of=/dev/sda count=1 oflag=direct conv=notrunc'
    join_cluster m1
    mount_both m1
    all_there m1 m2
}

lose_sessions() {
    test_say "the iSCSI connections of m1's host are reset"
    start_writer m1
    writes_on m1
    on h3 20 ss -tK dst "$ARRAY_ADDRESS" >/dev/null
    writes_on m1
    at m1 'touch /run/stop'
    wait
}

check() {
    at m1 'umount /shared /reserved'
    at m2 'umount /shared /reserved && fsck.gfs2 -n /dev/vdb && fsck.gfs2 -n /dev/sda' >/dev/null
}

three_hosts
both join_cluster
format
lose_host
come_back
lose_sessions
check
both machine_hang_up
test_say passed
