#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# What keeps a restore point: its owner, a pin, and doubt about the guest's data.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
cluster bottle a --zone dmz --profile fast
volume fast a
nas=$dir/nas disk=$dir/a/fast/vms/web/disk0.img
mkdir "$nas" "$dir/site2"

# owners_are WORDS [TARGET]: of the points, oldest first.
owners_are() {
    expect 0 "" a backup ls --from "${2:-$nas}" --json
    result_is '[.points[] | .job // .owner] | join(" ")' "\"$1\""
}
newest() { a backup ls --from "${1:-$nas}" --json | jq -r '.points | max_by(.time_ms).point'; }
has_pin() { compgen -G "$nas/default/web.*/$1-*"; }
run() { expect 0 "${2:-}" a job run "$1"; }

expect 0 "" a create web memory=32M display=none --disk 8M
scribble "$disk" 0 8192
expect 0 "" a job create monthly schedule=manual guests=web "to=$nas" keep=12
expect 0 "" a job create nightly schedule=manual guests=web "to=$nas" keep=1

echo "# a rule deletes only its own points, which share their data with the others"
run monthly
expect 0 "" a backup run web --to "$nas" --json
result_is '.guests[0] | [.kind, .read_bytes < 65536, .disks]' '["incremental",true,["disk0.img"]]'
run nightly
run nightly "Pruned"
owners_are "monthly manual nightly"
expect 0 "pruned" a backup run web --to "$nas" --keep 1
owners_are "monthly nightly manual"
run monthly
expect 0 "other owners are kept (3)" a backup prune --from "$nas" --keep 1
expect 0 "" a backup copy --from "$nas" --to "$dir/site2"
expect 0 "" a backup run web --to "$dir/site2" --keep 1
owners_are "copy copy copy copy manual" "$dir/site2"
expect 0 "" a backup prune --from "$dir/site2" --keep 1
owners_are "copy manual" "$dir/site2"
expect 1 "there is no job montly" a backup prune --from "$nas" --keep 1 --job montly
expect 0 "deleted" a backup prune --from "$nas" --keep 1 --job monthly
owners_are "nightly manual monthly"

echo "# a later job of that name is another owner"
expect 0 "" a job delete nightly --yes
expect 0 "" a job create nightly schedule=manual guests=web "to=$nas" keep=1
run nightly
owners_are "nightly manual monthly nightly"
expect 0 "other owners are kept (3)" a backup prune --from "$nas" --keep 1 --job nightly
expect 0 "Assigned 1 " a backup assign --from "$nas" --job nightly
run nightly
owners_are "manual monthly nightly"

echo "# points without an owner are kept, and reported once"
rm "$nas"/default/web.*/*/owner
run nightly "backup assign --from $nas --job nightly"
run nightly
! grep -F "backup assign" "$dir/last.out" || fail "it was said again"
owners_are "unknown unknown unknown nightly"
expect 1 "job" a backup assign --from "$nas" --job nosuch
expect 0 "Would assign 3 " a backup assign --from "$nas" --job nightly --dry-run
expect 0 "Assigned 1 " a backup assign web --from "$nas" --manual --at "$(newest)"
expect 0 "Assigned 3 " a backup assign --from "$nas" --job nightly
expect 0 "" a backup prune --from "$nas" --at "$(newest)"
run nightly
owners_are "nightly"

echo "# a job is assigned only the points of its guests and sessions"
mkdir "$dir/old"
expect 0 "" a create db memory=32M display=none --disk 1M
expect 0 "" a job create heir schedule=manual guests=web "to=$dir/old"
expect 0 "" a backup run web db --to "$dir/old"
expect 0 "" a backup run web --to "$dir/old" --session yearly
rm "$dir"/old/*/*/*/owner
expect 0 "Assigned 1 " a backup assign --from "$dir/old" --job heir
owners_are "unknown heir unknown" "$dir/old"
expect 0 "Would assign 1 " a backup assign db --from "$dir/old" --job heir --dry-run
expect 0 "Would assign 1 " a backup assign --from "$dir/old" --session yearly --job heir --dry-run
expect 0 "--manual --session default" a backup run db --to "$dir/old" --keep 1
read -ra advice < <(sed -n 's/.*run: botella //p' "$dir/last.out")
expect 0 "Assigned 1 " a "${advice[@]}"
owners_are "manual manual heir unknown" "$dir/old"

echo "# a job takes the copies of its points once its target has moved"
mkdir "$dir/new"
expect 0 "" a backup copy --from "$dir/old" --to "$dir/new" --session default
expect 0 "Assigned 0 " a backup assign --from "$dir/new" --job heir
expect 0 "" a job set heir "to=$dir/new"
expect 0 "Assigned 1 " a backup assign --from "$dir/new" --job heir
owners_are "copy copy heir" "$dir/new"

echo "# what a restore finds out counts"
job_says() { holds ".guests[0].backup == \"$1\"" a job show heir; }
run heir
check job_says ok
flip "$(find "$dir/new" -name '*.pack' -size +4M)" $((3 << 20))
expect 1 "is damaged" a restore web --from "$dir/new" --as broken
check job_says damaged
run heir
check job_says ok
flip "$(find "$dir/new" -name '*.pack' -size +4M | sort | tail -n 1)" 1000
expect 1 "is damaged" a drill run backup web --from "$dir/new" --timeout 5s
check job_says damaged
rm -r "$dir/new/default"
expect 1 "no restore point" a restore web --from "$dir/new" --as broken
check job_says missing
expect 0 "" a job delete heir --yes
expect 0 "" a delete db --all --yes

echo "# a reader pins its point until it dies"
point=$(newest)
expect 0 "" a restore web --from "$nas" --as slow --bwlimit 64K --no-wait
wait_until has_pin pin
run nightly "restore point $point is kept for a reader on host a"
expect 3 "--force" a backup prune --from "$nas" --at "$point"
kill -9 "$(pgrep -P "${running[a]}" -x botella-backup)"
run nightly "$point"
owners_are "nightly"
! has_pin pin || fail "the pin of the dead reader is left"

echo "# an unfinished live restore pins its point, also when stopped or in the recycle bin"
for end in complete delete; do
    point=$(newest)
    cp "$disk" "$dir/then.img"
    expect 0 "" a restore web --from "$nas" --as live --live --bwlimit 64K --no-wait
    wait_until state_is a live running
    expect 0 "" a stop live
    wait_until eval '! has_pin pin'
    expect 0 "" a rename live kept
    scribble "$disk" 0 8192
    run nightly "kept for the unfinished live restore"
    if [[ $end == complete ]]; then
        expect 0 "" a restore web --from "$nas" --as kept
        same_file "$dir/a/fast/vms/kept/disk0.img" "$dir/then.img"
        ! has_pin restore || fail "the pin of the complete restore is left"
        expect 0 "" a delete kept --yes --purge
    else
        expect 0 "" a delete kept --yes
        run nightly "kept for the unfinished live restore"
        expect 0 "" a bin purge --all --yes
    fi
    run nightly "$point"
    owners_are "nightly"
done

echo "# a run finds damage at the target, and stores that data again"
flip "$(find "$nas" -name '*.pack' -size +4M)" $((3 << 20))
run nightly "older restore points are damaged"
restores_as web "$disk" --from "$nas"
owners_are "nightly"

echo "# data that has changed on the LUN does not replace its copy"
expect 0 "" a volume scrub fast --every 0 --metadata-only # or botellad would repair it
cp "$disk" "$dir/right.img"
expect 0 "" a backup run web --to "$dir/site2" --session hurt
rot "$dir/fast.lun" "$disk" $((7 << 20))
expect 3 "no silent data corruption is known" a backup accept web
expect 0 "between the offsets 7341056 and 7341568" a backup run web --to "$nas" --full --keep 1
wait_until has_alarm a guest.data_changed
alarm_says a "disk0.img differs from its checksums or copies within 512 bytes at offset 7341056"
run nightly "backup accept web"
expect 3 "backup accept web" a backup prune --from "$nas" --keep 1 --job nightly
owners_are "nightly manual nightly"
restores_as web "$dir/right.img" --from "$nas"

echo "# a point that has no good copy to keep is restored only by its name"
flip "$(find "$dir/site2/hurt" -name '*.pack' -size +4M)" $((15 << 19))
for session in hurt fresh fresh; do
    expect 0 "may have the corrupt data" a backup run web --to "$dir/site2" --session "$session"
    expect 3 "insist with --at $(newest "$dir/site2")" a restore web --from "$dir/site2" --replace
done
restores_as web "$disk" --from "$dir/site2" --at "$(newest "$dir/site2")"

expect 0 "accepted 65536 bytes" a backup accept web
wait_until no_alarm a guest.data_changed
run nightly "Pruned"
! cmp -s "$disk" "$dir/right.img" || fail "the disk is intact"
restores_as web "$disk" --from "$nas"
expect 0 "" a backup run web --to "$nas" --full --json
result_is '.guests[0].warnings' '[]'

echo "# such a point displaces no other"
expect 0 "" a backup prune --from "$dir/site2" --session hurt --keep 1 --json
result_is '.guests[0].removed' '[]'
