# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# Sources to import to the volume "data" of host a.
need qemu-img qemu-io
vms=$dir/a/data/vms

mkdir "$dir/source"
cd "$dir/source" || exit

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
stage_is_empty() { [[ -z $(ls -A "$dir/a/data/.staging" 2>/dev/null) ]]; }

# refused CODE WORDS ARGUMENT...: the import fails, and leaves nothing on the volume.
refused() {
    expect "$1" "$2" a import "${@:3}" --name bad
    [[ ! -e $vms/bad ]] || fail "a failed import has left a guest: ${*:3}"
    stage_is_empty || fail "a failed import has left files: ${*:3}"
}
