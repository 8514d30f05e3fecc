#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Templates, edit, rename, start --on and the ISO library: host a has two volumes, b one of them.
source "$(dirname "$0")/../rig/rig.sh"

cluster lab a b
volume one a b --size 1G
volume two a --size 1G
wait_until has_volume a b one
wait_until has_volume b a two
one=$dir/a/one/vms two=$dir/a/two/vms

echo "# a template"
expect 0 "" a create gold memory=64M nic.0.network=lan nic.0.mac=52:54:00:00:00:01 --disk 8M \
    --volume one
head -c 1M /dev/urandom | dd of="$one/gold/disk0.img" bs=1M seek=5 conv=notrunc status=none
cp --sparse=always "$one/gold/disk0.img" "$dir/gold.img"
echo vars >"$one/gold/uefi-vars.fd"
echo secret >"$one/gold/tpm.state"
expect 3 "is not a template" a create web --from gold
expect 0 "gold: is a template" b template gold
expect 3 "gold is a template" a start gold
expect 0 "template" a list

echo "# linked, full, and onto another volume"
expect 0 "web: created on one from gold (linked)" b create web --from gold memory=128M
expect 0 "" a create 'n##' --from gold --count 3 --first 9 --json
is "$(field '.guests[].name')" "n09 n10 n11" "names"
expect 0 "(full)" a create full --from gold --full --count 2
expect 0 "far-2: created on two" b create far --from gold --count 2 --volume two
expect 0 "" a create big --from gold --full --volume "$dir/a/two" --disk 1T
for guest in "$one"/{web,n09,n11,full-2} "$two"/far-{1,2}; do
    cmp "$dir/gold.img" "$guest/disk0.img"
    is "$(cd "$guest" && echo *)" "disk0.img guest.conf uefi-vars.fd" "files of $guest"
    ! grep -wE "mac|template" "$guest/guest.conf" || fail "$guest has the template's identity"
done
cmp -n 8M "$dir/gold.img" "$two/big/disk0.img"
is "$(stat -c %s "$two/big/disk0.img")" $((1 << 40)) "size of a grown disk"
(($(stat -c %b "$two/big/disk0.img") <= 4096)) || fail "a full copy is not thin"
expect 0 "" b list --json
is "$(field '[.[].uuid] | unique | length')" 10 "different UUIDs"
is "$(field '.[] | select(.name == "web") | .memory_bytes')" $((128 << 20)) "memory"
expect 0 "" b list --templates --json
is "$(field '.[].name')" gold "templates"
printf x | dd of="$one/n09/disk0.img" conv=notrunc,fsync status=none
cmp "$dir/gold.img" "$one/n10/disk0.img"
cmp "$dir/gold.img" "$one/gold/disk0.img"

echo "# first boot"
echo "ssh-ed25519 AAAAC3Nza key-of-ops" >"$dir/keys"
echo "<unattend><ComputerName>{{name}}</ComputerName></unattend>" >"$dir/answers.xml"
expect 0 "ci-2: created on one from gold (linked), address 10.0.1.0/16" \
    b create ci --from gold --count 2 --address 10.0.0.255/16 --user ops --ssh-keys "$dir/keys"
for text in '"local-hostname": "ci-2"' 10.0.1.0/16 key-of-ops cidata; do
    grep -qaF "$text" "$one/ci-2/cloud-init.iso" || fail "the seed lacks $text"
done
expect 1 "there is no bridge lan" a check ci-2
ip link add lan type bridge || skip "no bridges"
expect 0 "good" a check ci-2
grep -q 10.0.0.255 "$dir/b/var/lib/botella/audit.jsonl" || fail "the deployment is not audited"
! grep -rq key-of-ops "$dir"/[ab]/var "$dir"/[ab].log || fail "a seed is in a log"
expect 0 "" a create win --from gold --unattend "$dir/answers.xml"
grep -qaF "<ComputerName>win<" "$one/win/unattend.iso" || fail "the answer file"

echo "# bad input creates nothing"
before=$(ls "$one" "$two")
expect 1 "there is no guest lead" a create x --from lead
expect 1 "there is a guest n09" a create 'n##' --from gold --count 9
expect 1 "three" a create x --from gold --volume three
expect 2 "--count needs --from" a create x memory=64M --count 2
expect 2 "cannot be a guest's name" a create ../x --from gold
expect 2 "memory" a create x --from gold memory=lots
expect 2 "cannot shrink" a create x --from gold --disk 4M
expect 3 "other.img is missing" a create x --from gold disk.1.file=other.img
expect 2 "guest 3 would get the network or broadcast" \
    a create x --from gold --count 3 --address 10.0.0.253/24
expect 1 "not enough space on volume two" a create x --from gold --full --count 900 --volume two
expect 0 "x-2: would be created" a create x --from gold --count 2 --dry-run
is "$(ls "$one" "$two")" "$before" "guests"
no_stage a

echo "# guests outlive their template"
expect 0 "gold: is a guest" a template gold --undo
expect 0 "" a delete gold --all --yes
cmp "$dir/gold.img" "$dir/b/one/vms/n11/disk0.img"

echo "# edit"
export TMPDIR=$dir
VISUAL="sed -i s/128M/256M/" expect 0 "web: guest.conf saved" b edit web
VISUAL=true expect 0 "is unchanged" b edit web
VISUAL=false expect 1 "the editor failed" b edit web
VISUAL="sed -i s/256M/lots/" expect 2 "Your version is in" b edit web
grep -q lots "$dir"/botella-guest-*.conf || fail "the edited copy is lost"
VISUAL="sed -i s/=.web/=db/" expect 2 "use botella rename" b edit web
VISUAL="'$builddir/cli/botella' set web tags=x --root '$dir/a'; sed -i s/256M/1G/" \
    expect 1 "was changed in the meantime" b edit web
expect 0 "" a show web --json
is "$(field '.memory_bytes')" $((256 << 20)) "memory after edits"
cp "$two/big/guest.conf" "$dir/big.conf"
echo "no key here" >>"$two/big/guest.conf"
expect 0 "saved" b edit big --file "$dir/big.conf"
cmp "$dir/big.conf" "$two/big/guest.conf"
: >"$two/big/guest.conf"
VISUAL="stat -c 'the copy has %s bytes' \"\$0\"; false" expect 1 "the copy has 0 bytes" b edit big
expect 0 "saved" b edit big --file "$dir/big.conf"

echo "# the ISO library"
cp "$one/win/unattend.iso" "$dir/cd.iso"
sum=$(sha256sum <"$dir/cd.iso" | cut -c1-64)
expect 2 "several volumes" a iso add "$dir/cd.iso"
expect 2 "not an ISO 9660" b iso add "$dir/keys"
expect 2 "cannot be an image's name" b iso add "$dir/cd.iso" ../cd.iso
expect 1 "has the SHA-256 $sum" b iso add "$dir/cd.iso" --sha256 "$(printf %064d 0)"
cp "$dir/cd.iso" "$dir/short.iso"
printf '\1' | dd of="$dir/short.iso" bs=1 seek=$((32768 + 82)) conv=notrunc status=none
expect 2 "is truncated" b iso add "$dir/short.iso"
expect 0 "$sum" b iso add "$dir/cd.iso" --sha256 "$sum"
expect 1 "already exists" b iso add "$dir/cd.iso"
cmp "$dir/cd.iso" "$dir/a/one/iso/cd.iso"
expect 0 "cd.iso: good" a iso verify
expect 0 "" a set big "cdrom.0.file=$dir/a/one/iso/cd.iso"
expect 0 "" a iso ls --json
is "$(field '.[] | .name, .sha256, .used_by[]')" "cd.iso $sum big" "the library"
expect 3 "eject it first from: big" a iso rm cd.iso --force
expect 3 "guests on volume two may use" b iso rm cd.iso
expect 0 "" a set big cdrom.0.file=

echo "# start --on, and what a running guest forbids"
expect 0 "" a create runner memory=32M display=none "cdrom.0.file=$dir/b/one/iso/cd.iso" \
    --disk 4M --volume one
head -c 8K /dev/zero >"$one/runner/kernel" # without KVM, only a direct boot tries vhost-user
expect 0 "" a set runner boot.kernel=kernel
expect 0 "" a snapshot create runner first
expect 1 "there is no host c" a start runner --on c
expect 3 "not mounted on host b" a start big --on b
chmod 700 "$dir/b/run" # QEMU's user then cannot reach a vhost-user socket
expect 0 "runner: running on b" a start runner --on b
grep -q "runner: disk.0 uses backend file.*ermission denied" "$dir/b.log"
expect 3 "runs on host b" a rename runner walker
expect 3 "runs on host b" a template runner
expect 0 "" a edit runner --file <(grep -v cdrom "$one/runner/guest.conf")
expect 3 "eject it first from: runner" a iso rm cd.iso
expect 0 "" a stop runner
printf x | dd of="$dir/a/one/iso/cd.iso" conv=notrunc status=none
expect 1 "cd.iso: damaged" b iso verify cd.iso
expect 0 "removed" a iso rm cd.iso
expect 1 "there is no image" a iso rm cd.iso

echo "# rename"
uuid=$(a show runner --json | jq -r .uuid)
expect 1 "there is a guest web" a rename runner web
expect 2 "cannot be a guest's name" a rename runner a/b
sed -i 's/^name = .*/name = walker/' "$one/runner/guest.conf" # as a crash leaves it
expect 0 "runner: renamed to walker" a rename runner walker
expect 0 "" b list --json
is "$(field ".[] | select(.uuid == \"$uuid\") | .name")" walker "the name on another host"
expect 0 "first" b snapshot ls walker
expect 0 "" b rename walker runner
expect 0 "runner: running on a" b start runner --on a
expect 0 "" b stop runner

no_stage a
unmount_volume b one
for volume in one two; do
    unmount_volume a "$volume"
    "$builddir/fsck.botella" "$dir/$volume.lun"
done
