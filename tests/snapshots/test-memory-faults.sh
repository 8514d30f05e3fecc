#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Saved memory is never used with other disks, and survives botellad.  The guests have no system.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/snapshots/common.sh"

new() {
    expect 0 "" a create "$@" memory=32M --disk 4M --volume here
    expect 0 "" a start "$1" --on alpha
}
new_suspended() { new "$@" && expect 0 "" a suspend "$1"; }
memory_of() { echo "$(folder "$1")/.snapshot-${2:-botella-suspended}.memory"; }
no_memory_left() { ! compgen -G "$(folder "$1")/.snapshot-*.memory"; }
is_clean() { no_memory_left "$1" && [[ -z $(listed "$1" '.[].snapshot') ]]; }
# alter FILE FROM TO: in the header, with a text of the same length.
alter() {
    local at
    at=$(grep -abo -m 1 -- "$2" "$1" | sed -n '1s/:.*//p')
    printf %s "$3" | dd of="$1" bs=1 seek="$at" conv=notrunc,fsync status=none
}
# crash_at PLACE COMMAND...: alpha's botellad dies there, and comes back.
crash_at() {
    echo "$1" >"$dir/a/run/botella/debug-stop"
    a "${@:2}" >/dev/null 2>&1 &
    wait_until is_halted a
    kill_hard a
    wait $! || :
    start_daemon a
}

case_two_volumes() {
    local far
    expect 0 "" a create wide memory=32M --disk 4M --volume here
    expect 0 "" a disk add wide 4M --on cold
    expect 0 "" a start wide --on alpha
    expect 0 "it was paused for" b snapshot create wide s1 --memory
    cat "$dir/last.out"
    is "$(listed wide '.[].files | map(select(has("held_bytes"))) | length')" 2 "measured files"
    expect 0 "" a suspend wide
    echo "# resume on the other host"
    expect 0 "" a resume wide --on beta
    is "$(listed wide '.[].snapshot')" s1 "the snapshots after a resume"
    expect 0 "" a suspend wide
    far=$(echo "$dir"/a/cold/disks/*/disk1.img)
    write "$far" 1
    expect 3 "disk1.img has changed" a resume wide
    echo "# rollback"
    expect 0 "running on alpha with the snapshot's memory" b rollback wide s1 --yes --on alpha
    expect 0 "" a stop wide
    cmp -n 1048576 "$far" /dev/zero || fail "the disk on the other volume was not rolled back"
}

case_changed_disk() {
    new_suspended written
    write "$(folder written)/disk0.img" 1
    expect 3 "disk0.img has changed since" b resume written
    expect 3 "botella start written --discard-memory" a start written
    is "$(state_of written)" suspended "after the refusal"
    echo "# a rollback undoes the change"
    expect 0 "with the snapshot's memory" a rollback written botella-suspended --yes
    expect 0 "" a suspend written
    truncate -s 8M "$(folder written)/disk0.img"
    expect 3 "disk0.img has changed since" b resume written
    expect 0 "" a start written --discard-memory --json
    is "$(jq .resumed "$dir/last.out")" null "resumed"
    is_clean written || fail "its memory was not discarded"
    expect 0 "" a stop written
    expect 3 "is not running" a resume written
}

case_lost_snapshot() {
    new_suspended lost
    expect 0 "" a snapshot delete "$(folder lost)/disk0.img" botella-suspended
    expect 3 "is missing" a resume lost
}

case_definition() {
    new_suspended edited
    expect 3 "it is suspended: resume it first" a disk grow edited 0 8M
    expect 0 "" a set edited nic.0.network=lan
    expect 3 "nic.0 in guest.conf differs" a resume edited
    expect 0 "" a set edited nic.0.network= memory=64M tags=new
    expect 0 "" a rename edited renamed
    expect 0 "" a delete renamed --yes
    expect 0 "" a undelete renamed
    expect 0 "" b start renamed --json
    is "$(jq .resumed "$dir/last.out")" true "resumed"
    is "$(a show renamed --json | jq -c '[.memory_bytes, .tags, .pending[].key]')" \
        '[33554432,"new","memory"]' "the machine"
    expect 0 "" a stop renamed
}

case_damaged_memory() {
    new_suspended damaged
    printf XXXX | dd of="$(memory_of damaged)" bs=1 seek=$(((1 << 20) + 9000)) conv=notrunc,fsync \
        status=none
    expect 1 "wrong checksum" a resume damaged
    is "$(state_of damaged)" suspended "after the failure"
    expect 0 "loses its saved memory" a snapshot delete damaged botella-suspended
    is "$(state_of damaged)" stopped "without the snapshot"
}

case_other_qemu() {
    local before
    new old
    expect 0 "" a snapshot create old s1 --memory
    expect 0 "" a stop old
    write "$(folder old)/disk0.img" 1
    before=$(cksum <"$(folder old)/disk0.img")
    alter "$(memory_of old s1)" 'pc-q35-' 'pc-q35-9'
    expect 3 "host's QEMU does not have machine type pc-q35-9" a rollback old s1 --yes
    grep -q -- --disks-only "$dir/last.err" || fail "the disks alone are not offered"
    is "$(cksum <"$(folder old)/disk0.img")" "$before" "the disk after the refusal"
    expect 0 "" a rollback old s1 --yes --disks-only
    cmp -n 1M "$(folder old)/disk0.img" /dev/zero || fail "it was not rolled back"
    expect 0 "" a snapshot delete old s1
    is_clean old || fail "its memory was not deleted"
}

case_stop() {
    new_suspended off
    expect 3 "is not running" b shutdown off
    expect 0 "saved memory was discarded" b stop off
    is "$(state_of off)" stopped "after the stop"
    is_clean off || fail "its memory was not discarded"
    expect 3 "is not running" a stop off
}

# is_refused GUEST TEXT: the rollback to s1, and its dry run.
is_refused() {
    local before
    before=$(cat "$(folder "$1")"/{disk0.img,guest.conf} | cksum)
    expect 3 "$2" a rollback "$1" s1 --dry-run
    expect 3 "$2" a rollback "$1" s1 --yes
    is "$(cat "$(folder "$1")"/{disk0.img,guest.conf} | cksum)" "$before" "after the refusal"
    is "$(state_of "$1")" stopped "after the refusal"
}

case_rollback_checks_first() {
    truncate -s 1M "$dir/cd.iso"
    new first "cdrom.0.file=$dir/cd.iso"
    expect 0 "" a snapshot create first s1 --memory
    expect 0 "" a cdrom eject first
    expect 0 "" a stop first
    write "$(folder first)/disk0.img" 1
    mv "$dir"/cd.{iso,away}
    is_refused first "cdrom.0.file: $dir/cd.iso"
    mv "$dir"/cd.{away,iso}
    expect 0 "" a host capacity alpha 16M
    is_refused first "not enough memory"
    expect 0 "" a host capacity alpha auto
    cp "$(memory_of first s1)" "$dir/good.memory"
    printf XXXX | dd of="$(memory_of first s1)" bs=1 seek=$(((1 << 20) + 9000)) \
        conv=notrunc,fsync status=none
    is_refused first "wrong checksum"
    dd if="$dir/good.memory" of="$(memory_of first s1)" bs=1M conv=notrunc,fsync status=none
    expect 0 "with the snapshot's memory" a rollback first s1 --yes

    echo "# the advice for a guest that cannot resume works"
    expect 0 "" a suspend first
    rm "$dir/cd.iso"
    expect 1 "cdrom.0.media=ejected" a resume first
    expect 3 "discard its memory with botella stop" a cdrom eject first
    expect 0 "" a set first cdrom.0.media=ejected
    is "$(a resume first --json | jq .resumed)" true "resumed"
    expect 0 "" a stop first
}

case_rollback_of_suspended() {
    new both
    expect 0 "" a snapshot create both s1
    expect 0 "" a suspend both
    expect 0 "" a rollback both s1 --yes
    is "$(state_of both) $(listed both '.[].snapshot')" "stopped s1" "after a rollback"
}

case_paused() {
    new paused
    expect 0 "" a pause paused
    expect 3 "not suspended, but on host alpha" a resume paused --on beta
    expect 0 "" a snapshot create paused s1 --memory
    is "$(state_of paused)" "paused alpha" "after the snapshot"
    expect 3 "resume it" a suspend paused
    expect 0 "" b resume paused
    expect 0 "" a pause paused
    expect 0 "" a suspend paused
    expect 0 "" a resume paused --on beta
    is "$(state_of paused)" "running beta" "after the resume"
    expect 0 "" a stop paused
}

has_room() { (($(df --output=avail -BM "$dir/a/here" | tail -1 | tr -d M) > 256)); }

case_refusals() {
    new plain
    expect 2 reserved a snapshot create plain botella-suspended
    expect 2 "excludes --partial" a snapshot create plain --memory --partial
    expect 0 "" a snapshot create plain s1
    expect 1 "already" a snapshot create plain s1 --memory
    echo "# a volume without room"
    fallocate -l $(($(df --output=avail -B1 "$dir/a/here" | tail -1) - (24 << 20))) "$dir/a/here/f"
    expect 3 "but its memory needs" a suspend plain
    rm "$dir/a/here/f"
    wait_until has_room # the space is freed in the background
    is "$(state_of plain)" "running alpha" "after the refusals"
    expect 0 "" a stop plain
    expect 3 "not running" a suspend plain
    expect 3 "not running" a snapshot create plain s2 --memory
    no_memory_left plain || fail "a file is left"
}

case_botellad_dies() {
    local pid
    new crash
    pid=$(qemu_of a crash)
    crash_at memory.paused snapshot create crash s1 --memory
    wait_until has_state crash "running alpha"
    wait_until is_clean crash
    crash_at memory.paused suspend crash
    wait_until has_state crash "running alpha"
    wait_until is_clean crash
    is "$(qemu_of a crash)" "$pid" "its QEMU"
    crash_at memory.suspended suspend crash
    wait_until has_state crash suspended
    for place in memory.loading memory.loaded; do
        : >"$dir/a.log"
        crash_at $place resume crash --on alpha
        wait_until has_state crash "running alpha"
        grep -q "its saved memory is loaded" "$dir/a.log" || fail "booted after $place"
        is_clean crash || fail "its memory is left after $place"
        expect 0 "" a suspend crash
    done
}

run_cases
