#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Where a role ends: at the standby, at a raw LUN, and at a copy of its guest.
source "$(dirname "$0")/../rig/rig.sh"

cluster lab spare --zone intranet,dmz --standby
add_host edge --zone dmz
volume outer edge spare --zone dmz
volume other spare --zone dmz
declare -A tokens
# holder NAME ROLE SCOPE...
holder() {
    tokens[$1]=$(on spare token create "$1" --json | jq -r .token)
    expect 0 "" on spare grant add "token:$1" "${@:2}"
}
as() { BOTELLA_TOKEN=${tokens[$1]} on spare "${@:2}"; }
expect 0 "" on edge create www memory=32M display=none --disk 4M
expect 0 "" on edge create db memory=32M --disk 4M
holder operator operator --guest www
holder admin administrator --zone dmz
holder team owner --tag team
holder single owner --guest db

echo "# only who may release the standby may latch it"
expect 3 "would reserve standby spare" as operator start www --on spare
expect 0 "" as operator start www --json
is "$(jq -r .host "$dir/last.out")" edge "the host of a start that was asked of the standby"
for who in operator admin; do
    expect 3 "would reserve standby spare" as "$who" migrate www spare
    expect 3 "would reserve standby spare" as "$who" migrate www
done
assert '.serving == null' on spare host show
expect 0 "" as operator stop www
expect 0 "" on spare grant add token:admin administrator --zone intranet
expect 0 "" as admin start www --on spare
expect 0 "" as operator stop www
expect 0 "" as operator start www --on spare
expect 0 "" as operator stop www

echo "# a raw LUN stays as the administrator has attached it"
conf=$dir/spare/outer/vms/raw/guest.conf
expect 0 "" on edge create raw memory=32M tags=team --disk 4M
expect 0 "" on edge set raw disk.1.lun=36001405000000000000000000000abcd
expect 0 "" on edge snapshot create raw writable --partial
expect 0 "" on edge set raw disk.1.readonly=yes
cp "$conf" "$dir/before"
grep -v readonly "$conf" >"$dir/edit"
for command in "set raw disk.1.readonly=no" "set raw disk.1.readonly=" "edit raw --file $dir/edit" \
    "rollback raw writable --yes" "disk remove raw disk.1" "clone raw two"; do
    read -ra words <<<"$command"
    expect 3 "that has disk.1.lun" as team "${words[@]}"
done
cmp "$conf" "$dir/before"
expect 0 "" as team set raw disk.0.readonly=yes
expect 0 "" as team delete raw --yes
expect 3 "that has disk.1.lun" as team undelete raw
expect 0 "" as admin undelete raw

echo "# rights are decided again if the definition changes before it is locked"
conf=$dir/spare/other/vms/racy/guest.conf
expect 0 "" on spare create racy memory=32M tags=team --volume other --disk 4M nic.0.network=lan
expect 0 "" on spare snapshot create racy first
cp "$conf" "$dir/before"
# race LINE CODE WORDS COMMAND...: the line is added while the command waits for the lock.
race() {
    cp "$dir/before" "$conf.new" && mv "$conf.new" "$conf" # botellad must not see it empty
    exec 7>"$dir/spare/other/.locks/racy"
    flock 7
    expect "$2" "$3" as team "${@:4}" 7>&- &
    sleep 1 # a command that takes longer to get there has the same outcome
    echo "$1" >>"$conf"
    flock -u 7
    exec 7>&-
    wait $!
}
lun="disk.1.lun = 36001405000000000000000000000abce"
race "$lun" 3 "that has disk.1.lun" set racy disk.1.readonly=no
race "$lun" 3 "that has disk.1.lun" disk remove racy 1
race "$lun" 3 "permission denied" rollback racy first --yes
race "qemu.args = -S" 3 "that has qemu.args" clone racy racy2
race "nic.0.filter = mac" 3 "that has nic.0.filter" nic remove racy 0
race "qemu.args = -S" 0 "" set racy disk.0.readonly=yes
race "qemu.args = -S" 0 "" nic remove racy 0
setters=()
for n in {0..5}; do
    as team set racy "nic.$n.network=net$n" >/dev/null &
    setters+=($!)
done
for setter in "${setters[@]}"; do wait "$setter"; done
is "$(grep -c 'network = net' "$conf")" 6 "concurrent changes"
echo "template = yes" >>"$dir/before"
race "qemu.args = -S" 3 "that has qemu.args" create racy2 --from racy
[[ ! -e $dir/spare/other/vms/racy2 ]] || fail "the refused deployment has made a guest"

echo "# a numbered deployment takes no foreign name"
expect 0 "" on edge create base memory=32M tags=team --disk 4M
expect 0 "" on edge template base
expect 0 "" on spare create web2 memory=32M --volume other
expect 3 "another guest has the name web2" as team create 'web#' --from base --count 3

echo "# a grant follows its guest, and does not cover a copy"
expect 0 "" as single rename db data
expect 0 "" as single move data other
expect 0 "" as single show data --json
wait_until jq -e "any(.. | objects; .name == \"data\" and
    .volume == $(jq .volume_uuid "$dir/last.out"))" "$dir/spare/var/lib/botella/settings.json"
cp -a "$dir/spare/other/vms/data" "$dir/spare/outer/vms/db"
sed -i 's/^name.*/name = db/' "$dir/spare/outer/vms/db/guest.conf"
assert 'any(.name == "db")' on spare list --refresh
is "$(as single list --json | jq -r '.[].name')" data "the guests of the grant"
expect 3 "permission denied" as single show db
BOTELLA_TOKEN=${tokens[single]} expect 3 "permission denied" on edge set db memory=48M
expect 3 "same UUID" on spare grant add token:team owner --guest db
expect 0 "" as single set data memory=48M
expect 3 "a copy has this guest's UUID" as single delete data --yes

echo "# nor while the original's volume is not mounted, or the copy is in the recycle bin"
umount "$dir/spare/other"
wait_until holds 'all(.name != "data")' on spare list
expect 3 "permission denied" as single show db
expect 0 "" on spare delete db --yes
expect 3 "permission denied" as single undelete db
expect 3 "permission denied" as single bin purge db --yes
