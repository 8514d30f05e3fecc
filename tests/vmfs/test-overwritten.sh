#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Other systems' tools write to a LUN in a file. Follows "An overwritten LUN" in runbooks.md.
# shellcheck disable=SC2317 # try calls the functions
: "${builddir:?}"
for tool in wipefs sgdisk pvcreate mkfs.ntfs mkfs.ext4 jq python3; do
    command -v "$tool" >/dev/null || { echo "SKIP: no $tool"; exit 77; }
done

# disks write|survey|judge|judge-names: six disks of 200 extents, in which every 4 KiB is unique.
# The survey searches the LUN for the data and the leaves that a tool has spared.
disks() {
    python3 - "$1" "$work" <<'PYTHON'
import json, os, pathlib, struct, sys

verb, work = sys.argv[1], pathlib.Path(sys.argv[2])
def unit(disk: int, at: int) -> bytes:
    return struct.pack("<4sIQ", b"unit", disk, at) * 256

if verb == "write":
    for disk in range(6):
        with open(work / f"b/vms/g{disk}/disk", "r+b") as f:
            for at in range(0, 200 << 16, 1 << 16):
                os.pwrite(f.fileno(), unit(disk, at), at)
            os.fsync(f)
elif verb == "survey":
    spared, mapped, place = [], set(), 0
    with open(work / "lun", "rb", buffering=0) as f:
        while place < 1023 << 20:
            place = os.lseek(f.fileno(), place, os.SEEK_DATA)
            block = f.read(4096)
            _, disk, at = struct.unpack_from("<4sIQ", block)
            if block == unit(disk, at):
                spared.append((disk, at, place))
            if block[:6] == b"VMfs\x09\0" and block[64] == 0:
                for n in range(block[66]):
                    mapped.add(struct.unpack_from("<Q", block, 80 + 32 * n)[0])
            place += 4096
    assert len(spared) > 600, len(spared)
    (work / "spared").write_text(json.dumps([(*s, s[2] >> 16 in mapped) for s in spared]))
elif verb == "judge-names":
    files = [os.open(work / f"a/vms/g{disk}/disk", os.O_RDONLY) for disk in range(6)]
    for disk, at, place, _ in json.loads((work / "spared").read_text()):
        assert os.pread(files[disk], 4096, at) == unit(disk, at), (disk, at)
else:
    paths = [p for top in ("vms", "lost+found") for p in (work / "a" / top).rglob("*")]
    files = [os.open(p, os.O_RDONLY) for p in paths if p.is_file()]
    for disk, at, place, has_leaf in json.loads((work / "spared").read_text()):
        offsets = [at] if has_leaf else [at, place]
        assert any(os.pread(f, 4096, o) == unit(disk, at) for o in offsets for f in files), place
PYTHON
}

# Leaves host a mounted.
make_guests() {
    up a
    up b
    mkdir "$work"/a/vms/g{0..5}
    truncate -s 64M "$work"/a/vms/g{0..5}/disk
    disks write
    umount "$work/b"
}

# repair STATUS OPTION...: the exit status must match the pattern.
repair() {
    local status=0
    "$builddir/fsck.botella" "${@:2}" "$lun" >"$work/said" || status=$?
    [[ $status =~ ^$1$ ]] || { tail -n 20 "$work/said"; echo "exit status $status"; return 1; }
}

zero() { dd if=/dev/zero of="$lun" bs="$1" seek="$2" count="$3" conv=notrunc status=none; }

by_dd() { zero 1M 0 10; }
by_noise_after_the_first_state() {
    dd if=/dev/urandom of="$lun" bs=512 seek=4097 count=64 conv=notrunc status=none
}
by_sgdisk() { sgdisk --zap-all "$lun" && sgdisk --new 1:0:0 "$lun"; }
by_ntfs() { mkfs.ntfs --quick --force --quiet "$lun"; }
by_ext4() { mkfs.ext4 -q -F -E nodiscard "$lun"; }
by_wipefs() { by_sgdisk && wipefs --all --force "$lun"; }
by_pvcreate() {
    local device status=0
    device=$(losetup --find --show "$lun")
    pvcreate -ff --yes --devices "$device" --metadatasize 9m --pvmetadatacopies 2 "$device" ||
        status=$?
    losetup --detach "$device"
    return "$status"
}

is_closed() { ! grep -q ":$(stat -c %i "$lun") " /proc/locks; }

without_mirror() {
    "$builddir/mkfs.botella" -qf -L test --slots 2 --profile fast --disable metadata-mirror "$lun"
}

# overwritten TOOL mounted|unmounted|crashed [one_copy]
overwritten() {
    local judge=judge-names
    if [[ ${3:-} ]]; then
        without_mirror
        judge=judge
    fi

    make_guests
    case $2 in
    unmounted) umount "$work/a" ;;
    crashed)
        remove_mounts
        wait_for is_closed
        ;;
    esac
    "$1"
    remove_mounts
    disks survey

    repair '[01]' -y --json
    jq -e '.guest_data_in_doubt == .repaired' "$work/said"
    up a
    disks "$judge"

    rm -f "$work"/a/lost+found/unattributed-*
    umount "$work/a"
    repair 0 -n --json
    jq -e '.leaks == 0' "$work/said"
}

a_live_host_stops_the_repair() {
    up a
    zero 1M 0 4
    repair 8 -y
}

# a_failed_mount_advises_fsck MIB: 2 has the slots, and 7 the volume block.
a_failed_mount_advises_fsck() {
    without_mirror
    zero 1M "$1" 1
    fails up a 2>"$work/told"
    grep 'run fsck.botella' "$work/told"
    repair 1 -y
    up a
}

# The message of a failed check leads to the search, and that to the usual repair.
search_and_repair() {
    disks survey
    repair 8 -y 2>"$work/told"
    grep -e --find-superblock "$work/told"

    repair 4 --find-superblock
    grep "volume 'test'" "$work/said"
    repair 8 -n
    repair 5 --find-superblock -y
    repair 8 --find-superblock -y

    repair 1 -y
    up a
    disks judge-names
}

the_start_of_an_enlarged_lun_is_lost() {
    make_guests
    umount "$work/a"
    truncate -s 1100M "$lun"
    echo end | dd of="$lun" bs=1M seek=1099 conv=notrunc status=none
    by_dd
    search_and_repair
}

both_ends_are_lost() {
    make_guests
    umount "$work/a"
    by_dd
    zero 1M 1014 10
    search_and_repair
}

a_superblock_from_before_a_growth_is_refused() {
    without_mirror
    dd if="$lun" of="$work/old" bs=1M skip=1023 status=none
    truncate -s 2G "$lun"
    "$builddir/cli/botella" volume grow "$lun"
    up a
    fallocate -l 1500M "$work/a/large"
    umount "$work/a"

    dd if="$work/old" of="$lun" bs=1M seek=1023 conv=notrunc status=none
    by_dd
    zero 1M 2047 1
    repair 8 --find-superblock -y 2>"$work/told"
    grep growth "$work/told"
}

an_earlier_volume_is_not_brought_back() {
    without_mirror
    zero 1M 0 10
    zero 1M 1023 1
    repair 8 --find-superblock -y 2>"$work/told"
    grep 'formatted again' "$work/told"
}

an_earlier_volume_with_the_same_uuid_is_ignored() {
    local mkfs=("$builddir/mkfs.botella" -qf -L test --slots 2 --profile fast
        --disable metadata-mirror -U 00000000-1111-4222-8333-444444444444 "$lun")
    "${mkfs[@]}"
    up a
    fallocate -l 700M "$work/a/large"
    for n in {1..300}; do echo old >"$work/a/vms/$n"; done
    umount "$work/a"

    "${mkfs[@]}"
    repair '[01]' -p --enable metadata-mirror
    zero 1M 7 1
    repair 1 -y
    up a
    fails compgen -G "$work/a/lost+found/*"
}

# A guest's disk can hold a younger superblock that names its place on the LUN.
a_superblock_of_another_lun_is_not_preferred() {
    python3 - "$lun" <<'PYTHON'
import struct, sys

with open(sys.argv[1], "r+b") as f:
    f.seek(1 << 20)
    block = bytearray(f.read(4096))
    size = struct.unpack_from("<Q", block, 232)[0]
    struct.pack_into("<Q", block, 8, size >> 12)
    struct.pack_into("<QQ", block, 232, size + (1 << 20), size)
    struct.pack_into("<Q", block, 328, 1 << 62)
    block[80:84] = b"fake"
    block[350] ^= 1  # the identity of the LUN

    block[24:28] = bytes(4)
    crc = 0xFFFFFFFF
    for byte in block:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    struct.pack_into("<I", block, 24, crc ^ 0xFFFFFFFF)
    f.seek(size)
    f.write(block)
PYTHON
    truncate -s 1100M "$lun"
    by_dd
    repair 4 --find-superblock
    grep "volume 'test'" "$work/said"
}

# The slots survive, but their journals do not tell how many groups were in use.
the_volume_block_and_all_heads_are_lost() {
    local size group place head
    without_mirror
    up a
    fallocate -l 500M "$work/a/large"
    umount "$work/a"

    size=$(($(od -An -tu4 -N4 -j $((1048576 + 256)) "$lun") * 65536))
    group=$(($(od -An -tu8 -N8 -j $((7 * 1048576 + 4096 + 64)) "$lun") - 1))
    head=$((8 * 1048576 + group * size))
    place=$((head + size / 2))
    echo precious | dd of="$lun" bs=64K seek=$((place / 65536)) conv=notrunc status=none
    fallocate --punch-hole -o 7M -l $((head + 65536 - 7 * 1048576)) "$lun"

    repair 1 -y
    up a
    dd if="$(echo "$work"/a/lost+found/unattributed-*)" bs=64K skip=$((place / 65536)) count=1 |
        grep -a precious
}

# With one slot, the first group can be the only one, and the damage need not have covered it.
the_only_head_is_lost() {
    local place
    "$builddir/mkfs.botella" -qf -L test --slots 1 --profile fast --disable metadata-mirror "$lun"
    up a
    fallocate -l 150M "$work/a/large"
    echo precious | dd of="$work/a/large" bs=1M seek=149 conv=notrunc,fsync status=none
    umount "$work/a"
    place=$(grep -a -b -o -m 1 precious "$lun")
    by_dd

    repair 1 -y
    up a
    dd if="$(echo "$work"/a/lost+found/unattributed-*)" bs=64K skip=$((${place%:*} / 65536)) \
        count=1 | grep -a precious
}

# What the repair keeps includes the place of the lost journal, if no twin names it.
the_message_leads_out_of_a_full_volume() {
    local twin
    truncate -s 600M "$lun"
    "$builddir/mkfs.botella" -qff -L test --slots 2 --profile fast "$lun"
    up a
    for size in {512,256,128,64,32,16,8,4,2,1}M; do
        fallocate -l "$size" "$work/a/$size" || true
    done
    echo precious >"$work/a/small"
    for file in {1..64}; do
        fallocate -l 128K "$work/a/$file" || break
    done
    umount "$work/a"
    by_dd
    twin=$(grep -a -b -o -m 1 VMjt "$lun")
    zero 4K $((${twin%%:*} / 4096)) 1

    repair 1 -y
    fails up a 2>"$work/told"
    grep 'enlarge the LUN and run botella volume grow SOURCE' "$work/told"

    truncate -s 2G "$lun"
    "$builddir/cli/botella" volume grow "$lun"
    up a
    grep -x precious "$work/a/small"
}

the_runbook_restores_guests() {
    without_mirror
    make_guests
    echo precious >"$work/a/vms/g1/small"
    local disk small folder sums root leaf used
    read -r disk small folder root \
        < <(stat --printf '%i ' "$work"/a/vms/{g0/disk,g1/small,g2,g3/disk}; echo)
    sums=$(cksum "$work"/a/vms/g{0,2}/disk)
    umount "$work/a"

    root=$(od -An -tu8 -N8 -j $(((root + 1) * 4096 + 272)) "$lun")
    leaf=$(od -An -tu8 -N8 -j $((root * 4096 + 80)) "$lun")
    for block in $((disk + 1)) $((small + 1)) $((folder + 1)) $((leaf)); do
        zero 512 $((block * 8)) 1
    done

    repair 4 -p
    grep 'cannot vouch' "$work/said"
    grep '^affected: in-doubt: guest g0: /vms/g0/disk ' "$work/said"
    grep '^affected: lost: guest g1: /vms/g1/small ' "$work/said"
    grep '^affected: lost: guest g2: /vms/g2 ' "$work/said"
    grep '^affected: lost: guest g3: /vms/g3/disk .*, bytes 0 to ' "$work/said"
    repair 4 -p --json --free-unattributed
    jq -e '.unattributed_bytes == 0' "$work/said"

    repair 1 -y --json
    jq -e '[.affected[].guest | values] | unique == ["g0", "g1", "g2", "g3"]' "$work/said"
    jq -e '.unattributed_bytes == 65536 + (.affected[] | select(.guest == "g3").length)' \
        "$work/said"
    used=$(jq .clusters_used "$work/said")
    repair 0 -y

    up a
    truncate -s '>64M' "$work/a/vms/g0/disk"
    mkdir "$work/a/vms/g2"
    mv "$work"/a/lost+found/[0-9]* "$work/a/vms/g2/disk"
    [[ $(cksum "$work"/a/vms/g{0,2}/disk) == "$sums" ]]
    grep -qz precious "$work"/a/lost+found/unattributed-*

    rm "$work"/a/lost+found/unattributed-*
    umount "$work/a"
    repair 0 -n --json
    jq -e ".leaks == 0 and .clusters_used < $used" "$work/said"
}

all_tests() {
    try the_runbook_restores_guests
    try a_live_host_stops_the_repair
    try the_start_of_an_enlarged_lun_is_lost
    try both_ends_are_lost
    try a_failed_mount_advises_fsck 2
    try a_failed_mount_advises_fsck 7
    try the_message_leads_out_of_a_full_volume
    try a_superblock_from_before_a_growth_is_refused
    try an_earlier_volume_is_not_brought_back
    try an_earlier_volume_with_the_same_uuid_is_ignored
    try a_superblock_of_another_lun_is_not_preferred
    try the_volume_block_and_all_heads_are_lost
    try the_only_head_is_lost
    for copies in "" one_copy; do
        for tool in dd noise_after_the_first_state wipefs sgdisk pvcreate; do
            try overwritten "by_$tool" unmounted $copies
            try overwritten "by_$tool" mounted $copies
        done

        # These two refuse a file that is mounted on the same machine.
        for tool in ntfs ext4; do
            try overwritten "by_$tool" unmounted $copies
            try overwritten "by_$tool" crashed $copies
        done
    done
}

# shellcheck source=tests/vmfs/mounts.sh
source "$(dirname "$0")/mounts.sh"
