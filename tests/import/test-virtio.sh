#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# import --virtio with a stand-in for virt-v2v-in-place.
# CASES names the cases to run.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/gate.sh"
source "$srcdir/tests/import/esxi.sh"
cluster bottle a=alpha --zone here
volume data a --size 1G --slots 2
a=tree/a/a.vmx

# stand_in COMMANDS: they run after it has written to each disk.
stand_in() {
    cat - <(echo "$1") >$gate/virt-v2v-in-place <<'END'
#!/bin/bash -e
[[ $* == *" -i libvirtxml "* && $UID == 65534 && ! -e /etc/shadow ]]
sed -n 's/.*<source file="\([^"]*\)".*/\1/p' "${!#}" | while read -r disk; do
    [[ ! -e ${disk%/*}/guest.conf ]]
    printf drivers | dd of="$disk" bs=1M seek=1 conv=notrunc,nocreat status=none
done
supports() { printf 'gcaps_block_bus = %s\ngcaps_net_bus = %s\n' "$@" >&2; }
say() { printf '{ "message": "%s", "type": "%s" }\n' "$2" "$1"; }
END
    chmod 755 $gate/virt-v2v-in-place
}

is_converted() { grep -q drivers "$1"; }

source_guest() {
    raw_disk seen.raw 4
    esxi_create SESPARSE
    esxi_snapshot 1
    esxi_power_off
    vmdk seen.raw tree/a/b.vmdk monolithicSparse
    printf '%s\n' 'ethernet0.present = "TRUE"' 'ethernet0.virtualDev = "vmxnet3"' >>$a
}

is_unchanged() {
    has_keys a "disk.0.bus = pvscsi" "nic.0.model = vmxnet3"
    [[ -z $(ls -A "$vms/a/.snapshots") ]] || fail "a snapshot is left"
    arrived a seen.raw
}

case_converted() {
    source_guest
    printf '%s\n' 'scsi0:1.present = "TRUE"' 'scsi0:1.fileName = "b.vmdk"' >>$a
    stand_in 'say warning "no display driver"; supports virtio-blk virtio-net'
    imports '.conf["disk.1.bus"] == "virtio-blk"' $a --virtio --dry-run
    expect 0 "virt-v2v: no display driver" a import $a --virtio --verify
    has_keys a "disk."{0,1}".bus = virtio-blk" "nic.0.model = virtio-net"
    is_converted "$vms/a/disk0.img"
    is_converted "$vms/a/disk1.img"
    expect 0 "" a rollback a before-virtio --yes
    expect 0 "" a snapshot delete a before-virtio
    same_data seen.raw a/disk1.img
    is_unchanged
}

case_no_network_driver() {
    source_guest
    stand_in 'supports virtio-blk rtl8139'
    imports .virtio $a --virtio
    has_keys a "disk.0.bus = virtio-blk" "nic.0.model = e1000"
    expect 0 "" a snapshot delete a before-virtio
    rm -r "${vms:?}/a"
}

# fails WORDS COMMANDS
fails() {
    source_guest
    stand_in "$2"
    expect 1 "$1" a import $a --virtio
    is_unchanged
}
case_error() { fails "has failed: no root device" 'say error "no root device"; echo more; exit 1'; }
case_no_drivers() { fails "/usr/share/virtio-win" 'supports ide rtl8139'; }
case_no_report() { fails "has not reported" :; }

case_interrupted_cutover() {
    source_guest
    expect 0 "" a import $a --warm
    stand_in 'sleep 300'
    task=$(a import $a --cutover --virtio --no-wait --json | jq -r .task)
    wait_until is_converted "$dir/a/data/.warm/a.stage/a/disk0.img"
    expect 0 "" a task cancel "$task"
    expect 1 "no guest" a start a
    stand_in 'exit 1'
    expect 1 "without virtio, and was not started" a import $a --cutover --virtio --verify
    is_unchanged
}

run_cases
