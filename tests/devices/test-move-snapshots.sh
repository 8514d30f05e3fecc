#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Moves of disks that have snapshots: their content, their times, the space that they share, and
# the next backup.  CASES selects some cases, and KILL is "daemon", "host" or both.
# shellcheck disable=SC2154,SC2317 # common.sh sets dir; the cases are called by name
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/devices/tiers.sh"
cluster bottle a b
volume one a b --size 1G
volume two a b --size 1G
read -ra kills <<<"${KILL:-daemon host}"
mkdir "$dir/nas"

# change_disk N OFFSET LENGTH, in units of 64 KiB
change_disk() { dd if=/dev/urandom of="$(image "$1")" bs=64K seek="$2" count="$3" \
    conv=notrunc,fsync \
    iflag=fullblock status=none; }
used() { du -k "$(image 0)" | cut -f 1; }
beside() { [[ $(image 0) == "$dir/b/one/"* ]] && echo two || echo one; }
# state [HOST]: a running guest's disk can be read only on its host.
state() {
    local name disk
    disk=$(image 0)
    cksum <"$dir/${1:-b}/${disk#"$dir"/b/}"
    for name in $(listed); do cksum <"$(image 0 "$name")"; done
    get '.[] | [.snapshot, .created_ns, ([.files[] | [.file, .size_bytes]] | sort)]' \
        b snapshot ls "$g"
    parts 0
}
# 16 MiB, and then 1 MiB more for each state; it grows, shrinks and gets a hole.
new() {
    expect 0 "" a create "$g" --volume one memory=32M --disk 32M "$@"
    change_disk 0 0 256
    expect 0 "" a snapshot create "$g" s1
    change_disk 0 16 16
    fallocate -p -o 4M -l 2M "$(image 0)"
    truncate -s 40M "$(image 0)"
    expect 0 "" a snapshot create "$g" s2
    expect 0 "" a snapshot create "$g" same
    truncate -s 24M "$(image 0)"
    change_disk 0 300 16
    expect 0 "" a snapshot create "$g" s3
    change_disk 0 8 16
}
# moves COMMAND...: nothing differs afterwards, and it takes no more space.
moves() {
    local before kib
    before=$(state) kib=$(used)
    expect 0 "with its snapshots" a "$@" --json
    is "$(jq .bytes "$dir/last.out")" $((19 << 20))
    is "$(state)" "$before"
    echo "# $*: $kib KiB before, $(used) KiB after"
    (($(used) <= kib + 256)) || fail "the snapshots no longer share their data"
}
# backs_up CHANGED: the backup reads that many units, and is right.
backs_up() {
    local summary='.guests[0] | [.kind, (.read_bytes / 65536 | floor)]'
    is "$(get "$summary" a backup run "$g" --to "$dir/nas")" "[\"incremental\",$1]"
    expect 0 "" a restore "$g" --from "$dir/nas" --as check --volume one
    cmp "$(image 0)" "$(g=check image 0)" || fail "the backup differs from the disk"
    expect 0 "" a delete check --all --purge --yes
}

case_stopped() {
    new
    moves disk move "$g" 0 two
    moves disk move "$g" 0 one
    moves move "$g" two
    [[ ! -e $dir/b/one/vms/$g ]] || fail "files are left on the old volume"
    moves disk move "$g" 0 one
    expect 0 "" b rollback "$g" s2 --yes
    cmp "$(image 0)" "$(image 0 s2)" || fail "the rollback has other data"
    is "$(get '.disks[0].volume' b show "$g")" one
    expect 0 "" b clone "$g" past --snapshot s1
    cmp "$(g=past image 0)" "$(image 0 s1)" || fail "the clone has other data"
}

running_with() {
    new "disk.0.backend=$1" firmware=uefi
    expect 0 "" a start "$g" --on a
    expect 0 "" a snapshot create "$g" with-variables
    local before kib words
    for words in "disk move $g 0 two" "disk move $g 0 one" "move $g two"; do
        before=$(state a) kib=$(used)
        # shellcheck disable=SC2086 # several words
        applies live a $words
        echo "# $1, $words: $kib KiB before, $(used) KiB after," \
            "paused for $(jq .downtime_ms "$dir/last.out") ms"
        is "$(state a)" "$before"
        (($(used) <= kib + 256)) || fail "the snapshots no longer share their data"
    done
    expect 0 "" a migrate "$g" b
    expect 0 "" a stop "$g"
    expect 0 "" a rollback "$g" with-variables --yes
}
case_running_file() { running_with file; }
case_running_vhost() { running_with vhost-user; }

case_backup() {
    local words
    new
    expect 0 "" a backup run "$g" --to "$dir/nas"
    for words in "disk move $g 0 two" "disk move $g 0 one" "move $g two"; do
        change_disk 0 100 2
        # shellcheck disable=SC2086 # several words
        expect 0 "" a $words
        change_disk 0 200 1
        backs_up 3
    done
    expect 0 "" a move "$g" one
    expect 0 "" a disk move "$g" 0 two
    backs_up 0
}

case_backup_meanwhile() {
    new
    expect 0 "" a backup run "$g" --to "$dir/nas"
    change_disk 0 100 2
    expect 0 "" a move "$g" two --bandwidth 2M --no-wait
    wait_until test -e "$dir/b/two/vms/$g/disk0.img"
    expect 3 "unfinished move" a snapshot create "$g" early
    expect 3 "unfinished move" a snapshot delete "$g" s1
    expect 0 "" a backup run "$g" --to "$dir/nas"
    ! is_settled || fail "the move has ended before the backup"
    wait_until is_settled
    [[ ! -e $dir/b/one/vms/$g ]] || fail "the guest has not moved"
    backs_up 0
}

case_detached() {
    new
    expect 0 "" a disk add "$g" 1M --on two
    change_disk 1 0 1
    expect 0 "" a snapshot create "$g" both
    expect 0 "" a disk remove "$g" 1
    expect 0 "" a move "$g" two
    expect 0 "" a move "$g" one
    is "$(find "$dir/b/two" -path "*/$g/*" -o -path "*/$(get .uuid a show "$g")*")" ""
    expect 0 "" a rollback "$g" both --yes
    is "$(get '[.disks[].missing]' a show "$g")" '[null,null]'
}

# The copy lacks a snapshot that somebody has taken of the original after the last look.
case_late_snapshot() {
    new
    stop_at move.paused disk move "$g" 0 two
    expect 0 "" b snapshot create "$dir/b/one/vms/$g/disk0.img" late
    goes_on succeeds
    grep -q "has snapshot late" "$dir/command.log" || fail "the original is not said to be kept"
    expect 0 "" b snapshot delete "$dir/b/one/vms/$g/disk0.img" late
    wait_until is_settled
    is "$(parts 0)" "s1 s2 s3 same"
}

case_crashes() {
    local kill place before
    new
    before=$(state)
    for kill in "${kills[@]}"; do
        for place in snapshot copy paused cleared committed clean dropped; do
            echo "# the $kill dies at $place of a disk"
            stop_at "move.$place" disk move "$g" 0 "$(beside)"
            is "$(listed)" "s1 s2 same s3"
            crash "$kill"
            come_back "$kill"
            wait_until is_settled
            is "$(state)" "$before"
        done
        [[ $(beside) == two ]] || expect 0 "" a disk move "$g" 0 one
        for place in snapshot paused committed clean; do
            echo "# the $kill dies at $place of the guest"
            stop_at "move.$place" move "$g" "$(beside)"
            crash "$kill"
            come_back "$kill"
            wait_until is_settled
            expect 0 "" b list --refresh
            is "$(compgen -G "$dir/b/*/vms/$g" | wc -l)" 1
            is "$(state)" "$before"
            is "$(get '.changes != null' a rollback "$g" s1 --dry-run)" true
        done
        [[ $(beside) == two ]] || expect 0 "" a move "$g" one
    done
}

run_cases
