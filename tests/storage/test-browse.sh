#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# volume files and register.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/array.sh"
need pgrep
cluster ministry h1 --zone intranet
truncate -s 1G "$dir/lun"
on h1 volume create fast "$dir/lun"
top=$dir/h1/vmfs/fast
on h1 create web memory=32M nic.0.network=br0 nic.0.mac=52:54:00:00:00:01 --disk 16M
echo data | dd of="$top/vms/web/disk0.img" conv=notrunc status=none
uuid=$(on h1 show web --json | jq -r .uuid)
mkdir -p "$top"/{incoming,many,other} "$dir/outside"
cp -a "$top/vms/web" "$dir/outside/"

echo "# listing"
ln -s "$dir/outside" "$top/out"
ln -s ../vms "$top/incoming/in"
touch "$top/incoming/"$'a\e[2J\xff'
expect 0 "" on h1 volume files fast /vms//./ --json
result '.path == "vms" and (.entries | map([.name, .type, .guest]) == [["web", "directory", true]])'
expect 0 "" on h1 volume files fast vms/web --json
result '.entries[] | select(.name == "disk0.img") | .size_bytes == 16777216 and .used_bytes < 2e6'
expect 0 "in -> ../vms" on h1 volume files fast incoming
! grep -q $'\e' "$dir/last.out" || fail "a name reaches the terminal as it is"
(cd "$top/many" && seq -w 1003 | xargs touch)
expect 0 "" on h1 volume files fast many --json
result '.total == 1003 and .next == "1001" and (.entries | length == 1000)'
expect 0 "" on h1 volume files fast many --from 1001 --json
result '[.entries[].name] == ["1001", "1002", "1003"] and .next == null'

echo "# nothing leads out of the volume"
mount -t tmpfs tmpfs "$top/other"
for verb in "volume files" register; do
    read -ra words <<<"$verb"
    expect 2 '".."' on h1 "${words[@]}" fast ..
    expect 2 '".."' on h1 "${words[@]}" fast vms/../../../outside/web
    expect 3 "symbolic link" on h1 "${words[@]}" fast out/web
    expect 3 "symbolic link" on h1 "${words[@]}" fast incoming/in/web
    expect 3 "another filesystem" on h1 "${words[@]}" fast other
    expect 1 "No such file" on h1 "${words[@]}" fast "$dir/outside/web"
done
umount "$top/other"

echo "# what cannot be registered stays as it is"
copy=$top/incoming/web
cp -a "$top/vms/web" "$copy"
expect 1 "registered already" on h1 register fast vms/web --new-identity
expect 1 "--new-identity" on h1 register fast incoming/web --name two
expect 1 "web" on h1 register fast incoming/web --new-identity
expect 1 "guest.conf" on h1 register fast many
expect 3 "belongs to the volume" on h1 register fast /
mv "$copy/disk0.img" "$copy/away"
ln -s "$dir/outside/web/disk0.img" "$copy/disk0.img"
expect 3 "not a plain file" on h1 register fast incoming/web --name two --new-identity
mv "$copy/away" "$copy/disk0.img"
exec 7>>"$copy/disk0.img"
expect 3 "in use" on h1 register fast incoming/web --name two --new-identity
exec 7>&-
echo "zone = dmz" >>"$copy/guest.conf"
expect 3 "zone dmz" on h1 register fast incoming/web --name two --new-identity
sed -i '$d' "$copy/guest.conf"
expect 0 "would be" on h1 register fast incoming/web --name two --new-identity --dry-run
diff -r "$top/vms/web" "$copy"

echo "# copies, outside and inside vms/"
expect 0 "" on h1 register fast incoming/web --name two --new-identity
cp -a "$top/vms/web" "$top/vms/three"
expect 0 "" on h1 register fast vms/three --new-identity
expect 0 "" on h1 list --json
result 'map(.name) == ["three", "two", "web"] and (map(.uuid) | unique | length == 3)'
result 'all(.errors == null)'
! grep 52:54:00:00:00:01 "$top"/vms/{two,three}/guest.conf || fail "a copy has kept the MAC"
cmp "$top"/vms/{web,two}/disk0.img

echo "# a guest from elsewhere keeps its identity"
on h1 delete web --all --purge --yes
cp -a "$dir/outside/web" "$copy"
expect 0 "" on h1 register fast incoming/web
expect 0 "" on h1 show web --json
result ".uuid == \"$uuid\" and .state == \"stopped\""
[[ ! -e $copy ]] || fail "the folder was copied"
echo ok
