#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The Proxmox plugin on two nodes: configuration, disks, snapshots, clones and a live migration.
# shellcheck disable=SC2317 # try calls the functions
: "${builddir:?}"

configuration() {
    refused 'is not mounted' pve b volume_import STDIN san:1/vm-1-a.raw raw+size - - 0 0 </dev/null
    storage_is b '.active == 1 and .shared == 1 and .total > 9e8 and .avail + .used <= .total'
    refused 'source must be' pve a add bad source -oremount path "$work/bad"
    refused "option 'host=x'" pve a add bad source "$lun" options host=x path "$work/bad"
    refused 'mount failed' pve a add bad source "$work/absent" path "$work/bad"
    pve b config | jq -e '.ids | keys == ["san"] and (.san["volume-uuid"] | length) == 36'
}

# In the order of qemu-server: the target opens the disk first, the source lets go of it last.
live_migration() {
    start_vm a
    vm_writes a 1 0
    [[ $(pve a volume_has_feature snapshot "$disk" - 1) == 1 ]]
    pve a volume_snapshot "$disk" first
    start_vm b -S -incoming "unix:$work/migration"
    vm_writes a 2 0
    monitor a "migrate -d unix:$work/migration"
    wait_for monitor a 'info migrate' 'status: completed'
    monitor b cont
    wait_for monitor b 'info status' running
    stop_vm a
    pve b volume_resize "$disk" $((32 << 20)) 1
    monitor b 'block_resize disk 32M'
    vm_writes b 3 20M
    stop_vm b
    holds a "$file" 2 0
    holds a "$file" 3 20M
}

snapshots() {
    pve b volume_snapshot "$disk" second
    refused 'exists' pve a volume_snapshot "$disk" second
    refused 'invalid snapshot name' pve a path "$disk" ../..
    refused 'has no snapshot' pve a volume_rollback_is_possible "$disk" third
    pve a activate_volumes "[$disk]" first
    holds a "$(pve a path "$disk" first)" 1 0
    pve a volume_snapshot_rollback "$disk" first
    holds b "$file" 1 0
    [[ $(pve b volume_size_info "$disk") == $((16 << 20)) ]]
    pve b volume_snapshot_rollback "$disk" second
    holds a "$file" 3 20M
    [[ $(pve a vdisk_clone "$disk" 101 first) == san:101/vm-101-disk-0.raw ]]
    pve a volume_snapshot_delete "$disk" first
    pve a volume_snapshot_delete "$disk" first
    pve b volume_snapshot_info "$disk" | jq -e 'keys == ["second"]'
    holds b "$images/101/vm-101-disk-0.raw" 1 0
}

disks() {
    local big
    big=$(pve b vdisk_alloc san 100 raw - $((1 << 30)))
    pve a volume_list san 100 images |
        jq -e "map(.size) == [$((32 << 20)), $((1 << 40))] and .[1].used == 0
            and .[0].used >= 131072 and .[0].used < 1e6"
    refused 'only raw' pve a vdisk_alloc san 100 qcow2 - 1024
    refused 'already exists' pve a vdisk_alloc san 100 raw vm-100-disk-0.raw 1024
    refused 'not the name' pve a vdisk_alloc san 100 raw ../vm-100-disk-7.raw 1024
    refused 'cannot shrink' pve a volume_resize "$disk" 1024 0
    refused 'already exists' pve a rename_volume "$big" 100 vm-100-disk-0.raw
    [[ $(pve a rename_volume "$big" 101) == san:101/vm-101-disk-1.raw ]]
    # `qm disk move` copies into a new disk of the target storage.
    on b qemu-img convert -n --target-is-zero -f raw -O raw "$file" "$images/101/vm-101-disk-1.raw"
    holds a "$images/101/vm-101-disk-1.raw" 3 20M
}

export_and_import() {
    local import=(pve b volume_import STDIN "$disk" raw+size - - 0)
    refused 'without snapshots' pve a volume_export STDOUT "$disk" raw+size - - 1
    pve a volume_export STDOUT "$disk" raw+size - - 0 >"$work/stream"
    refused 'already exists' "${import[@]}" 0 <"$work/stream"
    head -c 2M "$work/stream" | refused truncated "${import[@]}" 1
    [[ $("${import[@]}" 1 <"$work/stream") == san:100/vm-100-disk-1.raw ]]
    on a qemu-img compare -s -f raw -F raw "$file" "$images/100/vm-100-disk-1.raw"
    [[ $(on a stat -c %b "$images/100/vm-100-disk-1.raw") == 256 ]]
}

templates() {
    local base used clone=$images/102/vm-102-disk-0.raw
    used=$(pve a storage_info | jq .san.used)
    io a "$file" 'write -q -P 4 1M 16M'
    storage_is a ".used > $used + 8e6"
    used=$(pve a storage_info | jq .san.used)
    base=$(pve a vdisk_create_base "$disk")
    [[ $base == san:100/base-100-disk-0.raw && $(pve b volume_has_feature clone "$base") == 1 ]]
    pve a vdisk_clone "$base" 102
    storage_is a ".used < $used + 8e6"
    io b "$clone" 'write -q -P 5 0 64k'
    holds a "$images/100/base-100-disk-0.raw" 2 0
    pve a vdisk_free "$base"
    on b test ! -e "$images/100/base-100-disk-0.raw"
    holds b "$clone" 4 1M
}

other_content() {
    local volume type
    for volume in iso/a.iso backup/vzdump-qemu-100-2026_01_01-00_00_00.vma; do
        type=${volume%/*}
        on a tee "$(pve a path "san:$volume")" <<<content
        pve b volume_list san - "$type" | jq -e "map(.volid) == [\"san:$volume\"]"
        pve b vdisk_free "san:$volume"
        [[ $(pve a volume_list san - "$type") == '[]' ]]
    done
}

cloud_init_drive() {
    local drive=san:103/vm-103-cloudinit.raw
    [[ $(pve a vdisk_alloc san 103 qcow2 vm-103-cloudinit.qcow2 4096) == "$drive" ]]
    pve b volume_list san 103 images |
        jq -e "map([.volid, .format, .size]) == [[\"$drive\", \"raw\", $((4 << 20))]]"
    refused 'already exists' pve b vdisk_alloc san 103 raw vm-103-cloudinit.raw 4096
    refused 'only raw' pve a vdisk_alloc san 103 qcow2 vm-103-disk-0.qcow2 4096
    refused 'only raw' pve a vdisk_alloc san 103 vmdk - 4096
}

# In the order of qemu-server: extract, check, copy to a new disk, free.
ova_import() {
    local format formats=(vmdk qcow2) image target
    qemu-img create -q -f raw "$work/appliance" 8M
    qemu-io -f raw -c 'write -q -P 6 1M 64k' "$work/appliance"
    qemu-img convert -O vmdk -o subformat=streamOptimized "$work/appliance" "$work/disk.vmdk"
    qemu-img convert -O qcow2 "$work/appliance" "$work/disk.qcow2"
    on a mkdir -p "$work/san/import"
    on a tar -C "$work" -cf "$work/san/import/a.ova" disk.vmdk disk.qcow2
    # Proxmox's library checks a vmdk by a field that QEMU reports from version 8 on.
    if [[ ${BOTELLA_PVE_SOURCE:-} && $(qemu-img --version) == *'version 7.'* ]]; then
        formats=(qcow2)
    fi
    for format in "${formats[@]}"; do
        image=$(pve a extract "san:import/a.ova/disk.$format" 104 | tail -n 1)
        [[ $image == san:104/vm-104-disk-0.$format ]]
        [[ $(pve a volume_size_info "$image") == $((8 << 20)) ]]
        [[ $(pve a volume_has_feature copy "$image") == 1 ]]
        refused 'not the name of a raw disk' pve a volume_snapshot "$image" first
        target=$(pve a path "$(pve a vdisk_alloc san 104 raw - 8192)")
        on a qemu-img convert -n -f "$format" -O raw "$(pve a path "$image")" "$target"
        pve b volume_list san 104 images | jq -e "any(.format == \"$format\")"
        pve a vdisk_free "$image"
        holds b "$target" 6 1M
    done
    [[ $(on b ls "$images/104") != *@(vmdk|qcow2|tmp_)* ]]
}

life_of_a_storage() {
    local step images=$work/san/images
    cluster_up
    for step in configuration live_migration snapshots disks export_and_import templates \
        other_content cloud_init_drive ova_import; do
        echo "--- $step"
        $step
    done
    pve a deactivate_storage san
    pve b deactivate_storage san
    "$builddir/fsck.botella" -n "$lun"
    pve a add off source "$lun" disable 1
    pve a config | jq -e '.ids.off.path == "/mnt/pve/off"'
}

all_tests() { try life_of_a_storage; }

# shellcheck source=tests/pve/nodes.sh
source "$(dirname "$0")/nodes.sh"
