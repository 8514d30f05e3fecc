# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# For the tests of import and export: a host with one volume, and sources to import.
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../cli/mounts.sh"
need jq qemu-img qemu-io
own_network
begin import
vms=$dir/volume/vms

botella() { "$builddir/cli/botella" "$@" --root "$dir/host"; }

daemon_up() {
    "$builddir/daemon/botellad" --root "$dir/host" --stderr >>"$dir/botellad.log" 2>&1 &
    running[botellad]=$!
    wait_until botella list
}

has_volume() { grep -q '"data"' <(botella volume ls --json); }

# host_up SIZE
host_up() {
    local id
    botella init bottle --name alpha --address 127.0.85.1 --listen 127.0.85.1 --port "$port" \
        --profile fast --zone here >/dev/null
    id=$(sed -n 's/^uuid = //p' "$dir/host/etc/botella/botella.conf")
    truncate -s "$1" "$dir/lun"
    "$builddir/mkfs.botella" -q -L data --zone here --slots 2 "$dir/lun"
    daemon_up
    mkdir "$dir/volume" "$dir/source"
    "$builddir/mount.botella" "$dir/lun" "$dir/volume" -F \
        -o "host=alpha,hostid=$id,zone=here,run-dir=$dir/host/run/botella" 2>"$dir/mount.log" &
    running[mount]=$!
    wait_until botella create first memory=16M
    cd "$dir/source" || exit
}

# raw_disk FILE MIB: random data at both ends, and a hole between.
raw_disk() {
    head -c 200K /dev/urandom >"$1"
    head -c 64K /dev/urandom | dd of="$1" bs=64K seek=$(($2 * 16 - 1)) iflag=fullblock status=none
}

# vmdk RAW FILE SUBFORMAT
vmdk() { qemu-img convert -f raw -O vmdk -o "subformat=$3" "$1" "$2"; }

# vmx NAME DISK...: prints a .vmx file.
vmx() {
    local unit=0 disk
    printf '%s\n' "displayName = \"$1\"" 'guestOS = "debian12-64"' 'memSize = "64"' \
        'scsi0.present = "TRUE"' 'scsi0.virtualDev = "pvscsi"'
    for disk in "${@:2}"; do
        printf 'scsi0:%d.present = "TRUE"\nscsi0:%d.fileName = "%s"\n' $unit $unit "$disk"
        unit=$((unit + 1))
    done
}

# has_keys GUEST LINE...
has_keys() {
    local line
    for line in "${@:2}"; do
        grep -qxF "$line" "$vms/$1/guest.conf" || fail "$1 lacks $line: $(<"$vms/$1/guest.conf")"
    done
}

same_data() { cmp "$1" "$vms/$2" || fail "$2 differs from $1"; }
stage_is_empty() { [[ -z $(ls -A "$dir/volume/.staging" 2>/dev/null) ]]; }

# refused CODE WORDS ARGUMENT...: the import fails, and leaves nothing on the volume.
refused() {
    expect "$1" "$2" botella import "${@:3}" --name bad
    [[ ! -e $vms/bad ]] || fail "a failed import has left a guest: ${*:3}"
    stage_is_empty || fail "a failed import has left files: ${*:3}"
}
