#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A deployment that is cancelled, runs out of space or loses its botellad leaves no guest.
source "$(dirname "$0")/../rig/rig.sh"

cluster lab a
volume one a
volume=$dir/a/one
expect 0 "" a create gold memory=64M --disk 64M
head -c 1M /dev/urandom | dd of="$volume/vms/gold/disk0.img" conv=notrunc status=none
expect 0 "" a template gold

# Starts a deployment that is far from done when its second guest is in the stage.
deploy_many() {
    expect 0 "" a create new --from gold --count 1000 --no-wait --json "$@"
    task=$(field .task)
    wait_until compgen -G "$volume/.staging/*/new-2"
}
only_the_template() {
    is "$(ls "$volume/vms")" gold "folders"
    is "$(a list --json | jq -r '.[].name')" gold "guests"
}

echo "# another zone"
volume dmz a --size 1G --zone dmz
expect 3 "is not in the zone of one" a create web --from gold --volume dmz
unmount_volume a dmz

echo "# cancel while disks are copied"
deploy_many --full
expect 0 "" a task cancel "$task"
expect 1 "cancelled" a task wait "$task"
only_the_template
no_stage a

echo "# the volume fills up meanwhile"
deploy_many --full
available() { echo $(($(stat -f -c '%a * %S' "$volume"))); }
wait_until fallocate -l 1500M "$volume/filler"
expect 1 "no guest was created" a task wait "$task"
grep -q "No space left" "$dir/last.err" || fail "the reason is missing"
only_the_template
no_stage a
rm "$volume/filler"
has_space() { (($(available) > 1600 << 20)); }
wait_until has_space

echo "# botellad is killed"
deploy_many
kill_hard a
start_daemon a
wait_until has_volume a a one
expect 4 "was restarted" a task wait "$task"
only_the_template
compgen -G "$volume/.staging/*/new-2" >/dev/null || fail "the crash has left nothing to sweep"
expect 0 "web: created" a create web --from gold
no_stage a
is "$(a snapshot ls gold --json | jq length)" 0 "snapshots of the template"

echo "# botellad is stopped"
deploy_many --full
stop_daemon a
is "$(cd "$volume/vms" && echo *)" "gold web" "folders"

unmount_volume a one
"$builddir/fsck.botella" "$dir/one.lun"
