#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest that returns has the files of its point and the disks that stayed, and nothing else.
# What an earlier stay has left is listed and can be freed.  A point is the same guest whether it is
# activated, rolled back to or cloned.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/sites.sh"
two_sites
volume slow a
volume deep b
pair_sites
expect 0 "" b site set east switchover=yes
expect 0 "" a site set west switchover=yes
here=a/fast/vms
there=b/far/vms

leave() { expect 0 "${2-}" a site switchover west "$1" --force --yes; }
come_back() { expect 0 "${2-}" b site switchover east "$1" --force --yes; }
# points HOST GUEST PREFIX: its snapshots with that prefix, oldest first.
points() {
    on "$1" snapshot ls "$2" --json | jq -r --arg p "$3" '.[].snapshot | select(startswith($p))'
}
has_files() {
    local names
    names=$(find "$1" -maxdepth 1 -name '[!.]*' ! -name run.json -type f -printf '%f\n' | sort)
    [[ ${names//$'\n'/ } == "${*:2}" ]] || fail "$1 has: $names"
}
has_aside() { compgen -G "$1/.aside-*"; }
none_aside() { ! has_aside "$1"; }
# exclude GUEST: gives it a disk.1 that is not replicated.  Sets $apart to its directory.
exclude() {
    expect 0 "" a disk add "$1" 4M --on slow
    expect 0 "" a set "$1" disk.1.backup=no
    apart=a/slow/disks/$(a show "$1" --json | jq -r .uuid)
    scribble "$apart/disk1.img" 0 64
    cp "$apart/disk1.img" apart.img
}

echo "a deleted disk and old UEFI variables stay out, but their points stay complete"
new_guest del 4M
expect 0 "" a disk add del 4M
scribble $here/del/disk1.img 0 64
scribble $here/del/uefi-vars.fd 0 4
cp $here/del/disk1.img deleted.img
expect 0 "" a site sync west del
expect 0 "" a disk remove del 1 --delete
expect 0 "" a snapshot delete del "$(points a del backup-)"
rm $here/del/uefi-vars.fd
leave del
has_files $there/del disk0.img guest.conf
old=$(points b del replica- | sed -n 1p)
expect 0 "" b clone del older --snapshot "$old"
same_file $there/older/disk1.img deleted.img
has_files $there/older disk0.img disk1.img guest.conf uefi-vars.fd
come_back del
has_files $here/del disk0.img guest.conf
expect 0 "" b site test east del --at "$old" --keep
same_file $there/del-test/disk1.img deleted.img
leave del
has_files $there/del disk0.img guest.conf
expect 0 "disk1-2.img" b disk add del 4M --json
expect 0 "" b move del deep
expect 0 "" b rollback del "$old" --yes
same_file b/deep/vms/del/disk1.img deleted.img
check grep 'disk.1.file = disk1.img' b/deep/vms/del/guest.conf
check none_aside b/deep/vms/del

echo "such a file goes with its last snapshot"
new_guest last 4M
expect 0 "" a disk add last 4M
expect 0 "" a site sync west last
expect 0 "" a disk remove last 1 --delete
leave last
check has_aside $there/last
expect 0 "" b snapshot delete last "$(points b last replica- | sed -n 1p)"
check none_aside $there/last

echo "or with its guest"
new_guest gone 4M
expect 0 "" a disk add gone 4M
expect 0 "" a site sync west gone
expect 0 "" a disk remove gone 1 --delete
leave gone
expect 0 "" b delete gone --yes
check test ! -e $there/gone
expect 0 "" b undelete gone
check has_aside $there/gone

echo "the other site takes the number and the name of a disk that stayed"
new_guest both 4M
exclude both
expect 0 "" a snapshot create both before
leave both "snapshot before stays"
truncate -s 4M $there/both/disk1.img
scribble $there/both/disk1.img 0 64
cp $there/both/disk1.img added.img
echo 'disk.1.file = disk1.img' >>$there/both/guest.conf
come_back both "is disk.2 now"
same_file $here/both/disk1.img added.img
has_files "$apart" disk2.img
same_file "$apart/disk2.img" apart.img
expect 0 "" a snapshot create both after
scribble "$apart/disk2.img" 0 64
expect 0 "" a rollback both before --yes
check grep 'disk.1.file = disk2.img' $here/both/guest.conf
same_file "$apart/disk2.img" apart.img

echo "what stayed is listed and can be freed"
leave both
expect 0 "" a site replicas west both --json
result_is '[.replicas[0].snapshots[].snapshot] | sort' '["after","before"]'
result_is '.replicas[0].disks | map([.volume, .file])' '[["slow","disk2.img"]]'
expect 1 "no point or snapshot" a site remove west both --at nothing --yes
expect 0 "" a site remove west both --at before --yes
check test ! -e "$apart/.snapshots/before/disk2.img"
check test -e "$apart/.snapshots/after/disk2.img"
expect 0 "snapshot after" a site replicas west
is_listed() { a site replicas west | grep "$1"; }
! is_listed before || fail "the snapshot is still listed"
new_guest borrower 4M
ln -s "$(realpath "$apart/disk2.img")" a/fast/vms/borrower/link
expect 3 "guest borrower uses" a site remove west both --disks --yes
rm a/fast/vms/borrower/link
expect 0 "" a site remove west both --disks --yes
check test ! -e "$apart"
new_guest kept 4M
exclude kept
leave kept
expect 0 "is its only copy" a site remove west kept --yes
same_file "$apart/disk1.img" apart.img

echo "memory that was saved before a failover is not resumed with newer disks"
add_bridges lan
add_bridges lan2
expect 0 "" b site set east networks=lan:lan2
expect 0 "" a site set west networks=lan2:lan
new_guest nap 4M nic.0.network=lan
exclude nap
expect 0 "" a site protect west nap --rpo 5s
wait_until a start nap
expect 0 "" a suspend nap
expect 0 "" a site sync west nap
expect 0 "" b site failover east nap --no-start --yes
wait_until is_no_guest a nap

echo "a rollback and a clone map the networks"
point=$(points b nap replica- | sed -n 1p)
expect 0 "" b rollback nap "$point" --yes
check grep -x 'nic.0.network = lan2' $there/nap/guest.conf
expect 0 "" b clone nap twin --snapshot "$point"
check grep -x 'nic.0.network = lan2' $there/twin/guest.conf
wait_until b start nap
scribble $there/nap/disk0.img 1024 64
cp $there/nap/disk0.img good.img
come_back nap "memory that was saved"
check state_is a nap running
same_file $here/nap/disk0.img good.img
[[ -z $(points a nap botella-) ]] || fail "the snapshot of the suspended guest is left"

echo "a clone of a point lacks the excluded disk, and a rollback keeps it"
expect 0 "disk.1 is left out" a clone nap look --snapshot "$(points a nap kept-)"
has_files $here/look disk0.img guest.conf
expect 0 "" a stop nap
expect 0 "" a rollback nap "$(points a nap replica- | sed -n 1p)" --yes
check grep -x 'disk.1.volume = slow' $here/nap/guest.conf
same_file "$apart/disk1.img" apart.img

echo "a template is tested like any guest"
new_guest gold 4M
expect 0 "" a template gold
expect 0 "" a site sync west gold
expect 0 "booted" b site test east gold

echo "replicas can be listed and freed after the pairing has ended"
expect 0 "" b site unpair east --yes
expect 0 "gold" b site replicas east
expect 1 "there is no site" b site failover east gold --yes
expect 1 "there is no site" b site replicas north
expect 0 "" b site remove east --all --yes
expect 1 "there is no site" b site replicas east
[[ -z $(find b/far/.replicas -name '*.img') ]] || fail "a replica is left"
