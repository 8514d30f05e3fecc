# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=dash
# Decides which disks the installer may erase.  It only reads them.

: "${SYS:=/sys}" "${DEV:=/dev}"
DISK_MIN_GB=10
ANSWERS_LABEL=BOTELLA_CFG

attribute() { sed 's/^ *//; s/ *$//' "$SYS/block/$1" 2>/dev/null; }

# One name per line, such as sda.
disks() {
    local path
    for path in "$SYS"/block/*; do
        case ${path##*/} in
        nvme*c*n* | mmcblk*boot* | mmcblk*rpmb) ;;
        sd* | vd* | xvd* | nvme* | mmcblk*) echo "${path##*/}" ;;
        esac
    done
}

# The disk and its partitions, relative to /sys/block.
parts_of() {
    local path
    echo "$1"
    for path in "$SYS/block/$1/$1"*; do
        [ ! -e "$path/partition" ] || echo "$1/${path##*/}"
    done
}

# probe PART TAG
probe() { blkid -p -s "$2" -o value "$DEV/${1##*/}" 2>/dev/null; }

# bytes_at PART MIB COUNT
bytes_at() { dd if="$DEV/${1##*/}" bs=512 skip=$(($2 * 2048)) count=1 2>/dev/null | head -c "$3"; }

has_fabric_transport() {
    local file
    case $(readlink -f "$SYS/block/$1") in
    */rport-* | */session[0-9]* | */nvme-fabrics/*) return 0 ;;
    esac
    for file in "$SYS/block/$1"/device/transport "$SYS/block/$1"/device/nvme*/transport; do
        [ ! -e "$file" ] || [ "$(cat "$file")" = pcie ] || return 0
    done
    return 1
}

# Shared SAS arrays have the transport of local disks.  They report target port groups (ALUA) or
# third-party copy: bits 3 to 5 of byte 5 of the INQUIRY data.
has_array_features() {
    local byte
    byte=$(dd if="$SYS/block/$1/device/inquiry" bs=1 skip=5 count=1 2>/dev/null | tr -d '\0' |
        tr -d '\001-\007\100-\107\200-\207\300-\307' | wc -c)
    [ "$byte" -gt 0 ]
}

has_second_path() {
    local other wwid
    wwid=$(attribute "$1/device/wwid")
    [ "$wwid" ] || return 1
    for other in $(disks); do
        [ "$other" = "$1" ] || [ "$(attribute "$other/device/wwid")" != "$wwid" ] || return 0
    done
    return 1
}

is_san() { has_fabric_transport "$1" || has_array_features "$1" || has_second_path "$1"; }

# Any copy of the superblock counts (vmfs/format/format.h), as fsck.botella can restore the others.
# So does the protective GPT, whose disk GUID has a fixed first field.
has_botella_volume() {
    local mib
    case $(probe "$1" PTUUID) in b07e11a0-*) return 0 ;; esac
    for mib in 1 6 $(($(attribute "$1/size") / 2048 - 1)); do
        [ "$mib" -lt 0 ] || [ "$(bytes_at "$1" "$mib" 4 | tr -d '\0')" != VMfs ] || return 0
    done
    return 1
}

# Prints why the disk is never used, or nothing.
why_refused() {
    local part type
    ! is_san "$1" || { echo "a SAN LUN" && return; }
    dd if="$DEV/$1" of=/dev/null bs=1048576 count=8 2>/dev/null || { echo unreadable && return; }
    for part in $(parts_of "$1"); do
        ! has_botella_volume "$part" || { echo "has a Botella volume" && return; }
        type=$(probe "$part" TYPE)
        [ $? != 8 ] || { echo "has conflicting signatures" && return; } # blkid names none then
        case $type in
        VMFS*) echo "has a VMFS datastore" && return ;;
        gfs* | ocfs*) echo "has a cluster filesystem" && return ;;
        esac
        case $(probe "$part" LABEL) in
        BOTELLA | "$ANSWERS_LABEL") echo "installation medium" && return ;;
        esac
    done
    [ "$(attribute "$1/ro")" != 1 ] || { echo read-only && return; }
    [ "$(gigabytes "$1")" -ge $DISK_MIN_GB ] || echo "smaller than $DISK_MIN_GB GB"
}

gigabytes() { echo $(($(attribute "$1/size") * 512 / 1000000000)); }

# Prints "empty", "Botella host" or "has data".
content_of() {
    local part
    for part in $(parts_of "$1"); do
        [ "$(probe "$part" LABEL)" != botella-host ] || { echo "Botella host" && return; }
    done
    if [ "$(dd if="$DEV/$1" bs=1048576 count=8 2>/dev/null | tr -d '\0' | wc -c)" -gt 0 ] ||
        [ "$(probe "$1" TYPE)$(probe "$1" PTTYPE)" ]; then
        echo "has data"
    else
        echo empty
    fi
}

usable_disks() {
    local disk
    for disk in $(disks); do [ "$(why_refused "$disk")" ] || echo "$disk"; done
}

# answered_disk ANSWER: prints the disk that the answer file means, or fails and prints why.
answered_disk() {
    local disk reason found='' count=0
    if [ "$1" = auto ]; then
        for disk in $(usable_disks); do
            [ "$(content_of "$disk")" != empty ] || found=$disk count=$((count + 1))
        done
        [ $count != 1 ] || { echo "$found" && return; }
        echo "\"auto\" needs exactly one empty local disk, and this host has $count."
        return 1
    fi
    found=$(readlink -f "$1")
    found=${found#"$DEV/"}
    disks | grep -qxF -e "$found" || { echo "$1 is not a whole disk of this host." && return 1; }
    reason=$(why_refused "$found")
    [ -z "$reason" ] || { echo "$1 is never used: $reason." && return 1; }
    echo "$found"
}

# may_erase_unattended DISK ERASE.  Never an installed host: it may only have booted from the
# installation medium again.
may_erase_unattended() {
    case $(content_of "$1"):$2 in
    empty:* | "has data:true") ;;
    *) return 1 ;;
    esac
}
