#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A pairing and replicas of a release go on without a full copy: while one site is upgraded, in
# both directions, and when both are.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
source "$srcdir/tests/rig/released.sh"

# Each site runs the programs of its own release.
build_of=([a]=$release_build [b]=$release_build)
two_sites
volume slow a
pair_sites
expect 0 "" b site set east switchover=yes
expect 0 "" a site set west switchover=yes volume=fast

declare -A volume_of=([a]=fast [b]=far) other=([a]=b [b]=a) name_of=([a]=east [b]=west)
disk() { echo "$1/${volume_of[$1]}/vms/$2/disk0.img"; }
# upgrade HOST: its volumes stay mounted, as after a package upgrade.
upgrade() {
    stop_daemon "$1"
    unset "build_of[$1]"
    start_daemon "$1"
    wait_until is_connected a
    wait_until is_connected b
}
# sync_change HOST GUEST: a write arrives.  The result is that of the sync.
sync_change() {
    local to=${other[$1]}
    scribble "$(disk "$1" "$2")" 1024 64
    expect 0 "" on "$1" site sync "${name_of[$to]}" "$2" --json
    same_file "$(newest "$to" "$2")" "$(disk "$1" "$2")"
}
# goes_on HOST GUEST: a cycle sends and reads only what has changed.
goes_on() {
    wait_until on "$1" site sync "${name_of[${other[$1]}]}" "$2" --json
    sync_change "$1" "$2"
    # A cycle that botellad had already begun may have sent the write.  Its next is due in 12 hours.
    [[ $(field .idle) == false ]] || sync_change "$1" "$2"
    result_is '[.changed_bytes, .compared_bytes]' '[65536,0]'
}
# moves HOST GUEST VERB...: the running guest changes sites with its latest writes.
moves() {
    local to=${other[$1]}
    scribble "$(disk "$1" "$2")" 2048 64
    cp "$(disk "$1" "$2")" good.img
    expect 0 "" on "$1" site "${@:3}" --force --yes --json
    result_is '[.guests[] | [.guest, .sent_bytes < 500000]]' "[[\"$2\",true]]"
    check state_is "$to" "$2" running
    check is_no_guest "$1" "$2"
    same_file "$(disk "$to" "$2")" good.img
}
# travels HOST GUEST
travels() {
    local to=${other[$1]}
    goes_on "$1" "$2"
    moves "$1" "$2" switchover "${name_of[$to]}" "$2"
    goes_on "$to" "$2"
    moves "$to" "$2" failback "${name_of[$1]}"
    goes_on "$1" "$2"
}

# web lives at a, with an excluded disk, and mail at b.
new_guest web 16M
expect 0 "" a disk add web 4M --on slow
expect 0 "" a set web disk.1.backup=no
expect 0 "" b create mail memory=32M shutdown.timeout=1s --disk 16M --volume far
for place in a:web b:mail; do
    host=${place%:*} guest=${place#*:}
    scribble "$(disk "$host" "$guest")" 1024 8192
    expect 0 "" on "$host" site protect "${name_of[${other[$host]}]}" "$guest" --rpo 24h
    wait_until on "$host" start "$guest"
    goes_on "$host" "$guest"
done

# This also counts the cycles that botellad begins by itself.
traffic() { ip -json -statistics link show lo | jq '.[0].stats64.tx.bytes'; }
seeded=$(traffic)

echo "# a is upgraded while its guest is away"
moves a web switchover west web
build_of[a2]=$release_build
via=a add_host a2
upgrade a

echo "# a host of that release would run protected guests without the witness's lease"
mkdir third
expect 0 "" a target add third "$dir/third"
wait_until has_channel a a2
expect 3 "a witness needs Botella 0.7.0 on every host" a site set west witness=third
stop_daemon a2
check a host remove a2 --yes
expect 0 "" a site set west witness=third
expect 0 "" a site set west witness=

goes_on b web
moves b web failback east
travels a web
travels b mail

echo "# both are upgraded"
upgrade b
travels a web
travels b mail
(($(traffic) - seeded < 8 << 20)) || fail "a disk was copied again: $(($(traffic) - seeded)) bytes"
expect 0 "" a set web disk.1.backup=yes
goes_on a web
same_file "$(newest b web disk1.img)" a/slow/disks/*/disk1.img
