#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# mkfs.botella as a program: exit codes, what it refuses (and that nothing is changed then), --json, the kernel's own use.
set -u
mkfs=${builddir:-.}/mkfs.botella
[[ -x $mkfs ]] || { echo "no $mkfs"; exit 77; }
dir=$(mktemp -d "${TMPDIR:-/tmp}/botella-mkfs.XXXXXX")
loop=
cleanup() {
    [[ -n $loop ]] && losetup -d "$loop"
    rm -rf "$dir"
}
trap cleanup EXIT
failures=0
fail() { echo "FAILED: $*"; failures=$((failures + 1)); }
. "$(dirname "$0")/image.sh"

# refused NAME TEXT ARGS...: exit status 1, TEXT on standard error, the file as it was.
refused() {
    local file=$1 text=$2 before after said status
    shift 2
    before=$(image_sum "$file")
    said=$("$mkfs" "$@" 2>&1); status=$?
    after=$(image_sum "$file")
    [[ $status == 1 ]] || fail "mkfs $*: exit status $status"
    [[ $said == *"$text"* ]] || fail "mkfs $*: '$text' is not in: $said"
    [[ $before == "$after" ]] || fail "mkfs $*: it was refused, but the file changed"
}

"$mkfs" --help | grep -q 'Usage:' || fail "--help"
"$mkfs" > /dev/null 2>&1 && fail "no source, and exit status 0"
"$mkfs" --nonsense x > /dev/null 2>&1 && fail "unknown option, and exit status 0"
"$mkfs" "$dir/none" > /dev/null 2>&1 && fail "no such file, and exit status 0"

truncate -s 300M "$dir/lun"
refused "$dir/lun" "cluster size" -c 5000 "$dir/lun"
refused "$dir/lun" "cluster size" -c 1M "$dir/lun"
refused "$dir/lun" "at most 64K" -c 128K --enable partial-cow "$dir/lun"
refused "$dir/lun" "not partial-cow" --disable other "$dir/lun"
"$mkfs" -n --json "$dir/lun" | grep -q '"partial_cow": true' || fail "partial-cow is not the default"
"$mkfs" -n --json "$dir/lun" | grep -q '"wide_epochs": true' || fail "wide-epochs is not the default"
"$mkfs" -n --json "$dir/lun" | grep -q '"fast_cow": true' || fail "fast-cow is not the default"
for option in --disable={wide-epochs,fast-cow}; do
    "$mkfs" -n --json "$option" "$dir/lun" | grep -q '"fast_cow": false' || fail "$option"
done
for option in --cluster=128K --disable={partial-cow,wide-epochs}; do
    "$mkfs" -n --json "$option" "$dir/lun" | grep -q '"wide_epochs": false' || fail "$option"
done
for option in --cluster=128K --disable=partial-cow; do
    "$mkfs" -n --json "$option" "$dir/lun" | grep -q '"partial_cow": false' || fail "$option"
done
refused "$dir/lun" "1 to 64" -s 65 "$dir/lun"
refused "$dir/lun" "cannot be a name" -L a/b "$dir/lun"
refused "$dir/lun" "not caw or reserve6" --lockop scsi "$dir/lun"
refused "$dir/lun" "exclude" --lockop reserve6 --fence pr "$dir/lun"
for lease in 46s 500ms soon; do
    refused "$dir/lun" "between 1s and 45s" --lease "$lease" "$dir/lun"
done
"$mkfs" -n --json --fence time --lease 45s "$dir/lun" | grep -q '"lease_ms": 45000' || fail "--lease"
[[ $("$mkfs" -n --lease 30 "$dir/lun" 2>&1) == *'warning: --lease 30 has no unit'* ]] || fail "no warning for --lease 30"
"$mkfs" -n --fence time "$dir/lun" | grep -q -e '--lease 45s tolerates more' || fail "no advice on the lease"
before=$(image_sum "$dir/lun")
"$mkfs" -n -L try "$dir/lun" | grep -q 'would be created' || fail "--dry-run"
[[ $before == "$(image_sum "$dir/lun")" ]] || fail "--dry-run changed the file"

truncate -s 100M "$dir/small"
refused "$dir/small" "too small" "$dir/small"

"$mkfs" --json -L fast -z office -U 00000000-1111-4222-8333-444444444444 "$dir/lun" > "$dir/json" || fail "making a volume"
grep -q '"label": "fast"' "$dir/json" && grep -q '"uuid": "00000000-1111-4222-8333-444444444444"' "$dir/json" \
    && grep -q '"ok": true' "$dir/json" || fail "--json: $(cat "$dir/json")"
refused "$dir/lun" "volume 'fast' of zone office" "$dir/lun"
refused "$dir/lun" '"error": "BOT_EREFUSED"' --json "$dir/lun"
"$mkfs" -q -f "$dir/lun" || fail "--force over an old volume"

# A superblock of which only the last copy is left, and one that is damaged everywhere, still count.
dd if=/dev/zero of="$dir/lun" bs=1M count=7 conv=notrunc status=none
refused "$dir/lun" "holds Botella volume" "$dir/lun"
dd if=/dev/zero of="$dir/lun" bs=1 seek=$((299 * 1048576 + 100)) count=1 conv=notrunc status=none
printf x | dd of="$dir/lun" bs=1 seek=$((299 * 1048576 + 200)) conv=notrunc status=none
refused "$dir/lun" "superblock cannot be used" "$dir/lun"

if command -v mke2fs > /dev/null; then
    truncate -s 0 "$dir/lun"; truncate -s 300M "$dir/lun"
    mke2fs -q -F -L mine "$dir/lun" > /dev/null 2>&1
    refused "$dir/lun" "ext2, label mine" "$dir/lun"
fi
if command -v sfdisk > /dev/null; then
    truncate -s 0 "$dir/lun"; truncate -s 300M "$dir/lun"
    echo 'label: gpt
,100M' | sfdisk -q "$dir/lun" > /dev/null 2>&1
    refused "$dir/lun" "partition table (gpt)" "$dir/lun"
    "$mkfs" -q -f "$dir/lun" || fail "--force over a partition table"
    refused "$dir/lun" "holds Botella volume" "$dir/lun"
    "$mkfs" "$dir/lun" 2>&1 | grep -q partition && fail "the partition table is still there"
fi

# In use by this machine, and a block device that is no disk of an array.
if [[ $(id -u) == 0 ]] && loop=$(losetup -f --show "$dir/lun" 2> /dev/null); then
    refused "$dir/lun" "in use by" -f "$dir/lun"
    refused "$dir/lun" "is a loop device" -f "$loop"
else
    loop=
    echo "# loop devices cannot be had here"
fi
[[ $failures == 0 ]] && echo "ok" || exit 1
