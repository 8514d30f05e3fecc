#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest with disks on several volumes: a has fast and slow, and b has far and cold.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
two_sites
for place in a:slow b:cold; do
    volume "${place#*:}"
    mount_volume "${place%:*}" "${place#*:}"
done
pair_sites
expect 0 "" b site set east switchover=yes
expect 0 "" a site set west switchover=yes
expect 1 "no volume nowhere" b site set east volumes=slow:nowhere
expect 0 "" b site set east volumes=slow:cold

uuid_of() { on "$1" show "$2" --json | jq -r .uuid; }
# disks_are HOST GUEST 'VOLUME/FILE ...': in the order of their numbers; "-" is its folder.
disks_are() {
    expect 0 "" on "$1" show "$2" --json
    result_is '[.disks[] | (.volume // "-") + "/" + .file] | join(" ")' "\"$3\""
}
point() { b site replicas east "$1" --json | jq -r '.replicas[0].points[0].snapshot'; }
# received GUEST FILE: on cold, in its newest point.
received() {
    echo "b/cold/.replicas/east/$(basename "$(replica b "$1")").disks/.snapshots/$(point "$1")/$2"
}
sync_db() { expect 0 "" a site sync west db --json "$@"; }
# crashes_at HOST PLACE ARGUMENT...: the worker of that command dies there.
crashes_at() {
    local command worker
    echo "$2" >"$1/run/botella/debug-stop"
    on "$1" "${@:3}" >crash.log 2>&1 &
    command=$!
    wait_until pgrep -P "${running[$1]}" -r T
    worker=$(pgrep -P "${running[$1]}" -r T)
    kill -9 "$worker"
    ! wait "$command" || fail "it has succeeded: $*"
}

new_guest db 8M
expect 0 "" a disk add db 16M --on slow
expect 0 "" a disk add db 4M --on slow
expect 0 "" a set db disk.2.backup=no
uuid=$(uuid_of a db)
home=a/slow/disks/$uuid away=b/cold/disks/$uuid stored=b/cold/.replicas/east/$uuid.disks
scribble "$home/disk1.img" 0 8192
scribble "$home/disk2.img" 0 64
cp "$home/disk2.img" excluded.img

echo "# cycles"
sync_db
same_file "$(received db disk1.img)" "$home/disk1.img"
[[ ! -e $away && $(ls "$stored") == disk1.img ]] || fail "cold has: $(find b/cold -type f)"
expect 0 "disk1.img is on volume cold" b site replicas east
sync_db
result_is .idle true
scribble "$home/disk1.img" 1024 64
sync_db
result_is '[.idle, .changed_bytes, .compared_bytes]' '[false,65536,0]'
scribble "$stored/disk1.img" 2048 64 # as a cycle that broke off leaves it
scribble "$home/disk1.img" 0 64
sync_db
result_is '[.changed_bytes, .compared_bytes]' '[131072,65536]'
sync_db --compare
result_is '[.changed_bytes, .compared_bytes > 8000000]' '[0,true]'
same_file "$(received db disk1.img)" "$home/disk1.img"

echo "# one instant, and retention on each volume"
# Writes 1, 2, 3, ... to disks that the seed chooses.
seed=${SEED:-53}
write_turns() {
    local n disk disks=(a/fast/vms/db/disk0.img "$home/disk1.img")
    RANDOM=$seed
    for ((n = 1; ; n++)); do
        disk=${disks[RANDOM % 2]}
        printf '%08d' $n | dd of="$disk" bs=8 seek=1024 conv=notrunc status=none
    done
}
turn() { echo $((10#$(dd if="$1" bs=8 skip=1024 count=1 status=none))); }
is_one_instant() {
    local n last=(0 0) found=("$(turn "$1")" "$(turn "$2")")
    RANDOM=$seed
    for ((n = 1; n <= found[0] || n <= found[1]; n++)); do last[RANDOM % 2]=$n; done
    [[ ${found[*]} == "${last[*]}" ]] || fail "the disks have ${found[*]} instead of ${last[*]}"
}
for disk in a/fast/vms/db/disk0.img "$home/disk1.img"; do
    printf '%08d' 0 | dd of="$disk" bs=8 seek=1024 conv=notrunc status=none
done
wait_until a start db
write_turns &
running[turns]=$!
has_turned() { (($(turn "$home/disk1.img") > 0)); }
wait_until has_turned
for _ in {1..8}; do
    sync_db
    result_is .idle false
    is_one_instant "$(newest b db)" "$(received db disk1.img)"
done
kill_hard turns
sync_db
expect 0 "" b site replicas east db --json
result_is '[.replicas[0].points[].snapshot] | sort' \
    "$(cd "$stored/.snapshots" && jq -cn '$ARGS.positional' --args -- *)"
result_is '.replicas[0].point_count < 9' true
[[ $(find "$home/.snapshots" -type f | wc -l) == 1 ]] || fail "slow has: $(ls "$home/.snapshots")"

echo "# a test"
expect 0 "" b site test east db --keep
disks_are b db-test "-/disk0.img cold/disk1.img"
is "$(stat -c %a b/cold/disks)" 755
clone=b/cold/disks/$(uuid_of b db-test)
same_file "$clone/disk1.img" "$home/disk1.img"
expect 0 "" b site test east db
[[ -z $(find b/cold/disks -type f) ]] || fail "a test has left: $(find b/cold/disks -type f)"

echo "# a switchover and a failback send the changes; home needs no mapping"
cp "$home/disk1.img" good.img
expect 0 "" a site switchover west db --force --yes
disks_are b db "-/disk0.img cold/disk1.img"
check state_is b db running
same_file "$away/disk1.img" good.img
[[ ! -e $stored && $(ls "$home") == disk2.img ]] || fail "a disk is in the wrong place"
scribble "$away/disk1.img" 4096 128
cp "$away/disk1.img" good.img
expect 0 "" b site failback east --force --yes --json
result_is '.guests[0].sent_bytes < 500000' true
disks_are a db "-/disk0.img slow/disk1.img slow/disk2.img"
check state_is a db running
same_file "$home/disk1.img" good.img
same_file "$home/disk2.img" excluded.img
expect 0 "" a stop db

echo "# a volume that is not mounted"
sync_db
wait_until umount b/cold # a watch or a cycle may have a file open
wait "${running[mount-b-cold]}"
is_refused() { ! "$@" >last.out 2>&1 && grep -q "volume cold" last.out; }
wait_until is_refused a site sync west db
check is_refused b site failover east db --force --yes
check is_refused b site remove east db --yes
[[ ! -e $(replica b db)/disk1.img ]] || fail "the disk was copied again"
mount_volume b cold
wait_until a site sync west db

echo "# a failover replaces no file, and survives a crash"
earlier=$(point db)
scribble "$home/disk1.img" 0 64
sync_db
mkdir -p "$away"
echo precious >"$away/disk1.img"
expect 1 "is in the way" b site failover east db --force --yes
[[ $(<"$away/disk1.img") == precious ]] || fail "the file was replaced"
rm "$away/disk1.img"
for place in site.moving site.moved; do
    crashes_at b $place site failover east db --at "$earlier" --force --yes
    check is_no_guest b db
    scribble "$home/disk1.img" 0 64
    sync_db
    result_is '.changed_bytes < 500000' true
    [[ ! -e $away/disk1.img ]] || fail "a cycle has written to $away"
    same_file "$(received db disk1.img)" "$home/disk1.img"
    earlier=$(point db)
done
cp "$home/disk1.img" good.img
scribble "$home/disk1.img" 0 64
sync_db
later=$(point db)
cp "$home/disk1.img" later.img
crashes_at b site.moved site failover east db --force --yes
expect 0 "" b site failover east db --at "$earlier" --force --no-start --yes
same_file "$away/disk1.img" good.img

echo "# its points are snapshots"
expect 0 "" b clone db look --snapshot "$later"
disks_are b look "-/disk0.img cold/disk1.img"
same_file "b/cold/disks/$(uuid_of b look)/disk1.img" later.img
expect 0 "" b delete look --all --purge --yes
expect 0 "" b rollback db "$later" --yes
disks_are b db "-/disk0.img cold/disk1.img"
same_file "$away/disk1.img" later.img

echo "# a demotion survives a crash, and keeps what the other site lacks"
expect 0 "" a disk add db 4M --on slow
scribble "$home/disk3.img" 0 64
cp "$home/disk3.img" kept.img
crashes_at a site.moving site demote west db --yes
check is_no_guest a db
expect 0 "" b site failback east --yes
disks_are a db "-/disk0.img slow/disk1.img slow/disk2.img"
[[ ! -e $home/disk3.img ]] || fail "a disk of the kept state is back"
kept=$(a snapshot ls db --json | jq -r '[.[].snapshot | select(startswith("kept-"))][-1]')
expect 0 "" a clone db look --snapshot "$kept"
same_file "a/slow/disks/$(uuid_of a look)/disk3.img" kept.img
expect 0 "" a delete look --all --purge --yes
expect 0 "" a site switchover west db --yes
expect 0 "" a site remove west db --at "$kept" --yes
[[ -z $(find a/slow -name '*disk3.img') ]] ||
    fail "it holds space: $(find a/slow -name '*disk3.img')"

echo "# disks that are added, moved and excluded"
expect 0 "" b disk add db 4M --on cold --number 5
scribble "$away/disk5.img" 0 64
cp "$away/disk5.img" added.img
expect 0 "" b disk move db 1 far
expect 0 "" b site failback east --yes
disks_are a db "-/disk0.img slow/disk1.img slow/disk2.img -/disk5.img"
same_file a/fast/vms/db/disk5.img added.img
same_file "$home/disk1.img" later.img
expect 0 "" a set db disk.1.backup=no disk.2.backup=yes
expect 0 "" b site set east volumes=
expect 0 "" a site switchover west db --yes
disks_are b db "-/disk0.img -/disk2.img cold/disk5.img"
same_file b/far/vms/db/disk2.img excluded.img
expect 0 "" b set db disk.5.backup=no
expect 0 "disk.5 is not taken" b site failback east --yes
disks_are a db "-/disk0.img slow/disk1.img slow/disk2.img"
same_file "$home/disk1.img" later.img
expect 0 "" a site switchover west db --yes
disks_are b db "-/disk0.img -/disk2.img cold/disk5.img"
same_file "$away/disk5.img" added.img
expect 0 "" b set db disk.5.backup=yes
expect 0 "" b site failback east --yes
same_file a/fast/vms/db/disk5.img added.img

echo "# a removed replica leaves nothing"
expect 0 "" b site remove east db --yes
[[ -z $(find b/cold -type f -size +0 -name '*.img') ]] || fail "cold has: $(find b/cold -type f)"

echo "# a new disk avoids the name of a file that is not the replica's"
expect 0 "" b site set east volumes=slow:cold
mkdir -p "$away"
echo precious >"$away/disk2.img"
sync_db
same_file "$(newest b db disk2.img)" excluded.img
[[ $(<"$away/disk2.img") == precious ]] || fail "the file was replaced"

echo "# the guest's own volume is mapped too"
new_guest archive 8M
expect 0 "" a move archive slow
expect 0 "" a site sync west archive
expect 0 "" b site replicas east archive --json
result_is .replicas[0].volume '"cold"'

echo "# a disk that only earlier points have moves with its guest"
new_guest old 8M
expect 0 "" a disk add old 4M --on slow
scribble "a/slow/disks/$(uuid_of a old)/disk1.img" 0 64
cp "a/slow/disks/$(uuid_of a old)/disk1.img" good.img
expect 0 "" a site sync west old
earlier=$(point old)
expect 0 "" a disk remove old 1 --delete
expect 0 "" a site switchover west old --yes
disks_are b old -/disk0.img
expect 0 "" b move old cold
expect 0 "" b rollback old "$earlier" --yes
disks_are b old "-/disk0.img -/disk1.img"
same_file b/cold/vms/old/disk1.img good.img

echo "# seeding"
new_guest shop 8M tags=app
expect 0 "" a disk add shop 8M --on slow
shop=a/slow/disks/$(uuid_of a shop)/disk1.img
scribble "$shop" 0 4096
mkdir carried
expect 0 "" a backup run shop --to "$dir/carried"
expect 0 "" b restore shop --from "$dir/carried" --keep-identity --volume far
expect 0 "" b disk move shop 1 cold
expect 0 "" b site demote east shop --yes
expect 0 "" a site sync west shop --json
result_is '[.changed_bytes, .compared_bytes > 4000000]' '[0,true]'
same_file "$(received shop disk1.img)" "$shop"

echo "# a group whose member runs on another host"
via=a join_host a2
power_on a2 fast
mount_volume a2 slow
new_guest front 8M tags=app
wait_until a start front --on a
wait_until a start shop --on a2
expect 0 "" a site protect west --tag app --group --rpo 24h
wait_until a site sync west front
for _ in 1 2; do
    scribble "a2/${shop#a/}" 0 64
    expect 0 "" a site sync west front
    same_file "$(received shop disk1.img)" "a2/${shop#a/}"
    [[ $(point shop) == "$(point front)" ]] || fail "the points differ"
done
snapshots=("$(dirname "a2/${shop#a/}")"/.snapshots/*)
((${#snapshots[@]} <= 2)) || fail "snapshots pile up: ${snapshots[*]}" # with that of the backup
expect 0 "" a site sync west front --json
result_is .idle true

echo "# a lost volume"
wait_until umount b/cold # a watch or a cycle may have a file open
wait "${running[mount-b-cold]}"
wait_until b volume forget cold --yes
expect 0 "" b site set east volumes=
has_synced() { a site sync west front >last.out 2>&1; }
wait_until has_synced
same_file "$(newest b shop disk1.img)" "a2/${shop#a/}"
