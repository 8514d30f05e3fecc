#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The runbook of docs/guide/rebuild.md: all hosts and one volume are lost; a paired site stays.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/backup/points.sh"
mkdir "$dir/target" "$dir/copy"
(umask 077 && openssl rand -base64 32 >"$dir/key" && openssl rand -base64 32 >"$dir/wrong")
to=(--to "$dir/target" --key-file "$dir/key")
from=(--from "$dir/target" --key-file "$dir/key")
etc=$dir/a/etc/botella

restore_a() { a cluster restore --name a --address 127.0.86.1 --listen 127.0.86.1 "$@"; }
configuration() {
    local noun
    for noun in grant token; do a "$noun" ls --json; done
    a network ls --json | jq -c '[.. | objects | {network, name, zone, vlan} | select(.zone)]'
    a job show nightly --json | jq -S '.settings | del(.enabled)'
}

cluster bottle a --zone inner --profile fast
add_host b --zone dmz
volume fast a
volume edge b --zone dmz
expect 0 "" a create db memory=64M --disk 16M
expect 0 "" b create web memory=64M --disk 16M
scribble "$dir/a/fast/vms/db/disk0.img" 0 2048
scribble "$dir/b/edge/vms/web/disk0.img" 0 2048
cp "$dir/a/fast/vms/db/disk0.img" "$dir/db.img"
cp "$dir/b/edge/vms/web/disk0.img" "$dir/web.img"
expect 0 "" a grant add users operator --zone dmz
expect 0 "" a network add public --zone dmz --bridge br7
expect 0 "" a token create monitor --role viewer
cluster bottle c --zone inner --profile fast
volume far c
on c site invite east --volume far 2>/dev/null | a site pair west >/dev/null
is_paired() { a site ls --json | jq -e '.sites[0].state == "connected"'; }
wait_until is_paired
chmod 755 "$etc"
install -d -m 700 "$etc/private"
echo 'password = only-in-the-backup' >"$etc/private/nas"
install -m 755 /bin/true "$etc/hook"
echo 'the former one' >"$etc/notes"
mkfifo "$etc/pipe"

echo "# the backup"
expect 2 "needs --key-file" a backup run --all --cluster-config --to "$dir/target"
expect 2 "needs key-file" a job create bad schedule=manual all=yes "to=$dir/target" \
    cluster-config=yes
expect 1 "holds the CA" b backup run web --cluster-config "${to[@]}" --json
result_is '[.guests[0].ok, .cluster_config.ok]' '[true,false]'
expect 1 "only with --cluster-config" a cluster restore "${from[@]}" --dry-run
mv "$etc/pki/ca.key" "$dir/ca.key"
cp "$etc/pki/host.key" "$etc/pki/ca.key"
expect 1 "is not the key of pki/ca.crt" a backup run --cluster-config "${to[@]}"
cp "$dir/ca.key" "$etc/pki/ca.key"
chmod 600 "$etc/pki/ca.key"
expect 0 "pipe is left out" a backup run --cluster-config "${to[@]}"
expect 0 "" a job create nightly 'schedule=monthly 15 03:00' all=yes "to=$dir/target" \
    "key-file=$dir/key" keep=2 cluster-config=yes
expect 0 "Configuration @cluster" a job run nightly
expect 0 "" a zone manager b on
wait_until b backup run --cluster-config "${to[@]}" --keep 2
expect 0 "" a backup ls @cluster --from "$dir/target" --json
result_is '[.points[] | [.owner, .encrypted]]' '[["manual",true],["job",true],["manual",true]]'
older=$(jq -r '.points[1].point' "$dir/last.out")
newest=$(jq -r '.points[2].point' "$dir/last.out")
cp "$dir/a/var/lib/botella/settings.json" "$dir/saved.json" # a verification is recorded there
expect 0 "@cluster $newest: ok" a backup verify "${from[@]}"
expect 0 "@cluster $newest: copied" a backup copy --from "$dir/target" --to "$dir/copy"
expect 1 "no restore point" a restore @cluster "${from[@]}" --as thief
for pack in "$dir"/target/default/@cluster.*/data/*/*.pack; do
    ! zstd -qt "$pack" 2>/dev/null || fail "$pack is not encrypted"
done
expect 0 "" bash "$dir"/target/default/@cluster.*/"$newest"/restore.sh --key-file "$dir/key" \
    --extract "$dir/extracted"
expect 0 "" jq '.files | keys | map(select(test("host.key|cluster.key")))' \
    "$dir/extracted/cluster.json"
result_is . '[]'
jq -r '.files["state/settings.json"].base64' "$dir/extracted/cluster.json" | base64 -d |
    cmp - "$dir/saved.json"
expect 0 "can be restored from $newest" a cluster restore "${from[@]}" --dry-run
expect 3 "already" restore_a "${from[@]}"
configuration >"$dir/before"
expect 0 "" b start web
qemu_of b web

echo "# all hosts are lost, and the volume fast"
power_off a
power_off b
mv "$dir/a" "$dir/former-a"
mv "$dir/b" "$dir/former-b"
rm "$dir"/fast.lun*

echo "# mistakes and damage create no cluster"
expect 3 "wrong key" restore_a --from "$dir/target" --key-file "$dir/wrong"
cluster=$(echo "$dir"/copy/default/@cluster.*)
flip "$cluster/data/$newest/00000001.pack" 100
expect 1 "choose another restore point" restore_a --from "$dir/copy" --key-file "$dir/key"
expect 0 "from $older" restore_a --from "$dir/copy" --key-file "$dir/key" --at "$older" --dry-run
other=11111111-2222-3333-4444-555555555555
cp -a "$dir"/copy/default/db.* "$dir/copy/default/@cluster.$other"
expect 3 "several clusters" restore_a --from "$dir/copy" --key-file "$dir/key"
expect 1 "is not the configuration" restore_a "$other" --from "$dir/copy" --key-file "$dir/key"
echo another >"$etc/pki/ca.key"
expect 3 "move it away" restore_a "${from[@]}"
rm "$etc/pki/ca.key"
[[ -z $(find "$dir/a" -type f) ]] || fail "files are left: $(find "$dir/a" -type f)"

echo "# the rebuild, whose first attempt ends before its last file"
echo 'the new one' >"$etc/notes"
mkdir "$etc/cluster.conf"
expect 1 "cannot write the configuration" restore_a "${from[@]}"
rmdir "$etc/cluster.conf"
expect 0 "" restore_a "${from[@]}" --json
result_is '[.cluster, .point, .disabled_jobs, (.former_hosts | map(.host, .zones))]' \
    "[\"bottle\",\"$newest\",[\"nightly\"],[\"a\",\"inner\",\"b\",\"dmz\"]]"
result_is '.warnings | length' 1
for file in pki/ca.key pki/ca.crt private/nas hook; do
    same_file "$etc/$file" "$dir/former-a/etc/botella/$file"
done
expect 0 "600 600 755" echo "$(stat -c %a "$etc"/{pki/ca.key,private/nas,hook} | xargs)"
expect 0 "the new one" cat "$etc/notes"
expect 0 "the former one" cat "$dir/a/var/lib/botella/restored/etc/notes"
expect 0 "$etc/pki/ca.key" find "$dir/a" -name ca.key
[[ $(wc -l <"$dir/last.out") == 1 ]] || fail "a copy of the CA's key is left"
expect 1 "" cmp "$etc/cluster.key" "$dir/former-a/etc/botella/cluster.key"
start_daemon a
expect 0 "" a cluster take-over --yes
via=a add_host b --zone dmz
expect 0 "" a token enable monitor
configuration | diff "$dir/before" -
has_grant() { b grant ls | grep users; }
wait_until has_grant
expect 0 "" a job show nightly --json
result_is .enabled false
for host in a b; do
    uuid=$(sed -n 's/^uuid = //p' "$dir/former-$host/etc/botella/botella.conf")
    expect 0 "removed.$uuid = $host" cat "$dir/b/etc/botella/cluster.conf"
done

echo "# the volumes and the guests"
mount_volume b edge
wait_until has_volume a b edge
wait_until qemu_of b web
web_is_listed() { b show web --json | jq -e '.state == "running"'; }
wait_until web_is_listed
expect 0 "" b stop web
same_file "$dir/b/edge/vms/web/disk0.img" "$dir/web.img"
expect 0 "db" a zone restore inner "${from[@]}" --dry-run
volume fast a
expect 0 "" a volume forget fast --yes
expect 0 "db: restored" a zone restore inner "${from[@]}"
same_file "$dir/a/fast/vms/db/disk0.img" "$dir/db.img"
wait_until is_paired
expect 0 "" a site protect west db
expect 0 "" a site sync west db
expect 0 db on c site replicas east
expect 0 "can write" a job test nightly
expect 0 "" a cluster accept --yes
expect 0 "" a job set nightly enabled=yes
expect 0 "2 of 2 guests" a job run nightly
expect 0 "" a backup ls @cluster --from "$dir/target" --json
result_is '[(.points | map(.owner)), (.points | map(.uuid) | unique | length)]' \
    '[["manual","job","manual","job"],1]'
expect 0 "" a job run nightly # the rebuilt job still owns its earlier point
expect 0 "" a backup ls @cluster --from "$dir/target" --json
result_is '.points | map(.owner)' '["manual","manual","job","job"]'
