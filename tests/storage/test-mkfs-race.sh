#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Of several mkfs.botella at once on one LUN, one wins, the others say why, and the LUN is usable.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/array.sh"
need pgrep
start_array

# race SOURCE DELAY [OPTION]: each rival starts that much after the one before.
race() {
    local name pids=() winners=()
    for name in a b c; do
        "$builddir/mkfs.botella" -q -L $name "${@:3}" "$1" 2>"$dir/$name.log" &
        pids+=($!)
        sleep "$2"
    done
    for name in a b c; do
        if wait "${pids[0]}"; then
            winners+=("$name")
        else
            grep -q "refused: " "$dir/$name.log" || fail "$name does not say why"
        fi
        pids=("${pids[@]:1}")
    done
    ((${#winners[@]} == 1)) || fail "${#winners[@]} winners on $1"
    expect 0 "" "$builddir/cli/botella" volume id "$1" --json
    result ".label == \"${winners[0]}\""
    expect 0 "" "$builddir/fsck.botella" -n "$1"
    expect 0 "" "$builddir/mkfs.botella" -q -f --no-probe --lockop reserve6 --fence time "$1"
}

n=0
for delay in 0 0 0 0.01 0.05 0.2; do
    echo "# tgt, $delay s apart"
    add_lun $((++n))
    race "$(lun $n)" $delay
done
for round in {1..10}; do
    truncate -s 512M "$dir/file$round"
    race "$dir/file$round" 0
done

echo "# the claim of a living process holds against --force"
add_lun $((++n))
"$builddir/mkfs.botella" -q -L first "$(lun $n)" &
running["mkfs"]=$!
is_claimed() {
    dd if="$dir/lun$n" bs=4096 skip=1666 count=1 status=none | grep "botella claim" >/dev/null
}
until is_claimed; do kill -0 "${running[mkfs]}" || fail "no claim was seen"; done
kill -STOP "${running[mkfs]}"
expect 1 "refused: " "$builddir/mkfs.botella" -f "$(lun $n)"
kill -CONT "${running[mkfs]}"
wait "${running[mkfs]}" || fail "the first was disturbed"
dd if="$dir/lun$n" of="$dir/after" bs=4096 skip=1664 count=3 status=none
cmp -n 12288 "$dir/after" /dev/zero || fail "the claim stays"

echo "# a probe leaves an empty LUN empty"
add_lun $((++n))
"$builddir/cli/botella" volume probe "$(lun $n)" >/dev/null
cmp -n $((512 << 20)) "$dir/lun$n" /dev/zero
echo ok
