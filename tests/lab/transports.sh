# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2016,SC2317 # tests/lab/common.sh; commands for the hosts
# Hosts with two paths to a LUN, by the way that $transport names: iscsi, multipath or nvme.  For
# the last two they are emulated machines.  The paths lead through late_relay.py.
#
#   transport_up            the array and the relay
#   ${transport}_host HOST  switches a host on, and connects it
#   ${transport}_array      switches the array on again
#   has_both_paths HOST

relay_start() {
    unreplaced lab_spawn net "$LAB_DIR/relay.log" python3 "$srcdir/tests/lab/late_relay.py" \
        "$LAB_DIR/late" "$1" "$SAN_OBSERVER" "${@:2}"
}
transport_up() { "${transport}_up"; }

# path_cut HOST 1|2: silently.
path_cut() {
    local address=$SAN_PREFIX.1${1#h}
    lab_net_on net nft -f - <<END
table inet cable {
    chain in { type filter hook input priority 0; ip saddr $address tcp dport 500$2 drop; }
    chain out { type filter hook output priority 0; ip daddr $address tcp sport 500$2 drop; }
}
END
}
path_mend() { lab_net_on net nft delete table inet cable; }

# Writes stay in the array for a while, so that an abort would meet some.
lio_slow_down() {
    jq -nc '{ execute: "qmp_capabilities" }, { execute: "block_set_io_throttle", arguments: {
        device: "virtio0", bps: 0, bps_rd: 0, bps_wr: 0, iops: 0, iops_rd: 0, iops_wr: 60 } }' |
        socat -t 5 - "UNIX:$LAB_DIR/array/qmp.sock" | jq -se 'all(.error | not)' >/dev/null
}
lio_relay() { relay_start 9 "$ARRAY_ADDRESS":326{0,1}; }

iscsi_up() {
    lab up --hosts 3 --array lio-aptpl --size 2G --no-cluster --unmasked
    lio_relay
}
iscsi_host() { lab_alive "$1" || node_host_start "$1" "${1#h}"; }
iscsi_array() { lab array on; }

multipath_up() {
    local isns
    machines_prepare
    unreplaced array_start lio-aptpl 2G 1 no
    lio_relay
    isns=$(apt-cache depends open-iscsi | grep -o 'libisns0[a-z0-9]*')
    # shellcheck source=/dev/null
    tools=$(. "$srcdir/tests/lun/targets.sh" && tool_fetch multipath-tools kpartx open-iscsi \
        "$isns" libopeniscsiusr)
}

# With the settings of docs/guide/san.md.
multipath_host() {
    host_on "$1"
    on "$1" 60 bash -es "$tools" "$TARGET_IQN" "$SAN_OBSERVER" >/dev/null <<'END'
tar -C "$1" -c --exclude=share . | tar -C / -x --keep-directory-symlink
modprobe -a iscsi_tcp sd_mod scsi_dh_alua dm-{multipath,service-time}
echo "InitiatorName=iqn.2026-11.lab:$HOSTNAME" >/etc/iscsi/initiatorname.iscsi
printf '%s\n' 'node.conn[0].timeo.noop_out_'{interval,timeout}' = 3' >/etc/iscsi/iscsid.conf
printf '%s\n' 'defaults {' 'find_multipaths greedy' 'user_friendly_names yes' '}' \
    'overrides {' 'no_path_retry fail' '}' >/etc/multipath.conf
{
    SYSTEMD_IGNORE_CHROOT=1 /lib/systemd/systemd-udevd --daemon
    iscsid
    for tag in 1 2; do
        iscsiadm -m node -T "$2" -p "$3:500$tag,$tag" -o new
    done
    iscsiadm -m node --login
    udevadm settle
    multipathd
} </dev/null
END
}
multipath_array() { lab array on; }

nvme_up() {
    machines_prepare
    target_on
    relay_start 2 "${PORTS[@]/%/:4420}"
}

# With the settings of docs/guide/nvme.md.
nvme_host() {
    host_on "$1"
    at "$1" "for port in 5001 5002; do
            nvme connect -t tcp -a $SAN_OBSERVER -s \$port -n $NQN -k 3 -c 7 -l -1 \
                -q nqn.2026-11.lab:$1 -I 00000000-0000-4000-8000-00000000000${1#h}
        done
        echo 1 | tee /sys/class/nvme/*/fast_io_fail_tmo" >/dev/null
}
nvme_array() { target_on; }

if [[ $transport != iscsi ]]; then
    # shellcheck source=tests/nvme/machines.sh
    . "$srcdir/tests/nvme/machines.sh"
fi
case $transport in
iscsi)
    unreplaced() { "$@"; }
    array_source() { echo "iscsi://$SAN_OBSERVER:5001,$SAN_OBSERVER:5002/$TARGET_IQN/0"; }
    has_both_paths() {
        on "$1" 20 botella volume ls --json | jq -e 'all(.paths_down | length == 0)' >/dev/null
    }
    ;;
multipath)
    array_source() { echo /dev/mapper/mpatha; }
    has_both_paths() {
        [[ $(on "$1" 20 dmsetup status) =~ (:[0-9]+\ A\ .*){2} ]] &&
            on "$1" 20 test -b /dev/mapper/mpatha
    }
    ;;
nvme)
    has_both_paths() {
        at "$1" 'cd /dev; for disk in nvme?n?; do ln -sf $disk ns$(</sys/block/$disk/nsid); done
            [[ -b ns1 && $(cat /sys/class/nvme/*/state) == live?live ]]' 2>/dev/null
    }
    ;;
esac
