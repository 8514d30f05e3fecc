#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# `botella import --inspect` needs neither a cluster nor disks.
set -euo pipefail
# shellcheck source=tests/cli/common.sh
source "$(dirname "$0")/../cli/common.sh"
need jq tar
begin inspect
cp "$(dirname "$0")"/corpus/{vmx/*,xml/*} "$dir"
cd "$dir"

inspect() { "$builddir/cli/botella" import --inspect --root "$dir/no-cluster" "$@"; }

# describes FILE "FORMAT VCPUS MIB FIRMWARE DISKS NICS"
describes() {
    local got
    got=$(inspect "$1" --json |
        jq -r '[.format, .vcpus, .memory_mib, .firmware, (.disks, .nics | length)] | join(" ")')
    [[ $got == "$2" ]] || fail "$1: $got"
}

describes server.vmx "vmx 4 4096 uefi 4 2"
describes utf-16.vmx "vmx 1 512 bios 1 1"
describes kvm.xml "libvirt 2 1908 uefi 2 1"
describes appliance.ovf "ovf 6 3072 uefi 2 2"
tar -cf appliance.ova appliance.ovf
describes appliance.ova "ova 6 3072 uefi 2 2"
expect 0 "Name:      テスト" inspect shift-jis.vmx

echo "# the content counts, not the name"
cp server.vmx one
iconv -t UTF-16 kvm.xml >two
describes one "vmx 4 4096 uefi 4 2"
describes two "libvirt 2 1908 uefi 2 1"

if ((EUID == 0)) && setpriv --bounding-set -sys_admin true; then
    echo "# where root cannot create namespaces, as in a container"
    chmod 600 one
    expect 0 "4096 MiB" setpriv --bounding-set -sys_admin \
        "$builddir/cli/botella" import one --inspect
fi

echo "# bad input"
echo hello >text
: >empty.vmx
head -c 2000 appliance.ova >cut.ova
truncate -s 2M large.vmx
mkfifo pipe
expect 1 "not a .vmx file, OVF, OVA" inspect text
expect 1 "not a .vmx file" inspect empty.vmx
expect 1 "truncated" inspect cut.ova
expect 1 "at most 1024 KiB" inspect large.vmx
expect 1 "neither a file nor a block device" inspect pipe
expect 1 "is a folder" inspect .
expect 1 '"ENOENT"' inspect absent.vmx --json
