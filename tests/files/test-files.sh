#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Single files with a stand-in for libguestfs: the commands, odd names, rights, zones and faults.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/files/stand-in.sh"
need socat
use_stand_in

# Host a manages the cluster; only host b has the guest's zone and volume.
cluster lab a --zone x
add_host b --zone y
volume y b --zone y
head -c 4M /dev/urandom >monday.img
for guest in web other; do
    expect 0 "" on a create $guest memory=32M --volume y
    cp monday.img b/y/vms/$guest/disk0.img
    expect 0 "" on a set $guest disk.0.file=disk0.img
    expect 0 "" on a snapshot create $guest monday
done
mkdir backups out
expect 0 "" on a backup run web --to backups
head -c 4M /dev/urandom >tuesday.img
dd if=tuesday.img of=b/y/vms/web/disk0.img conv=notrunc,fsync status=none
fs=/disk0.img:1
snap=(--snapshot monday)
workers() { pgrep -P "${running[b]}" -x botella-backup || true; }
no_workers() { [[ -z $(workers) ]]; }

echo "# listing, through another host"
expect 0 'ext4' on a file ls web "${snap[@]}"
grep -qF '<b>\x1b[2J' last.out || fail "the label"
grep -q '^/lvm:vg:swap ' last.out || fail "the logical volume"
expect 0 "link -> hostname" on a file ls web $fs/etc "${snap[@]}"
assert '.directory == "/disk0.img:1/etc" and .snapshot == "monday" and
    (.entries | map([.name, .size, .mtime_ms])) == [["hostname", 16, 1700000000000]]' on a \
    file ls web $fs/etc/hostname "${snap[@]}"
assert '[.entries[].name | tonumber] == [range(1; 1204)]' on a file ls web $fs/many "${snap[@]}"
expect 1 "one of these: disk0.img:1, disk0.img:2" on a file ls web /etc "${snap[@]}"
expect 1 "No such file" on a file ls web $fs/none "${snap[@]}"
expect 1 "is encrypted" on a file ls web /disk0.img:2 "${snap[@]}"
expect 1 "no known filesystem" on a file ls web /lvm:vg:swap "${snap[@]}"
expect 2 "must not contain" on a file ls web $fs/../.. "${snap[@]}"
expect 1 "has no snapshot sunday" on a file ls web --snapshot sunday
expect 2 "invalid name" on a file ls web --snapshot ../../other
expect 1 "no guest nobody" on a file ls nobody "${snap[@]}"
expect 2 "no backup target" on a file ls web
expect 2 "either --from or --snapshot" on a file ls web "${snap[@]}" --from "$dir/backups"
expect 2 "need --from" on a file ls web "${snap[@]}" --at 2026

echo "# every odd name is printable, and leads to its file"
expect 0 'two\x0alines' on a file ls web $fs/odd "${snap[@]}"
is "$(wc -l <last.out) $(grep -c $'\e\\|\xe2\x80\xae' last.out)" "8 0" "lines and escapes"
mapfile -t names < <(on a file ls web $fs/odd "${snap[@]}" --json | jq -r '.entries[].name')
expect 0 "" on a file get web "${names[@]/#/$fs/odd/}" "${snap[@]}" --to out
for name in "${names[@]}"; do is "$(<"out/$name")" "$(printf %b "$name")" "the file $name"; done

echo "# copying"
expect 0 "./disk: 4.0 MiB" on a file get web $fs/disk $fs/etc/{empty,link} "${snap[@]}"
cmp disk monday.img
is "$(stat -c '%a %s %Y' link) $(stat -c %s empty)" "600 16 1700000000 0" "the copies"
is "$(on a file get web $fs/etc/hostname "${snap[@]}" --to -)" web.example.org "standard output"
expect 1 "use --force" on a file get web $fs/etc/hostname "${snap[@]}" --to disk
expect 0 "" on a file get web $fs/etc/hostname "${snap[@]}" --to link --force
expect 2 "must not be empty" on a file get web $fs/etc/hostname "${snap[@]}" --to ''
mkfifo pipe
expect 1 "not a regular file" on a file get web $fs/etc/hostname "${snap[@]}" --to pipe --force
expect 2 "two files" on a file get web $fs/{etc,odd}/x "${snap[@]}" --force
for path in / $fs $fs/etc $fs/etc/fifo; do
    expect 2 "" on a file get web "$path" "${snap[@]}" --to none
done
{ on a file get web $fs/disk "${snap[@]}" --to - 2>last.err || true; } | head -c 1 >/dev/null
truncate -s 1T "$tree/huge"
env --default-signal=INT "$builddir/cli/botella" file get web $fs/huge "${snap[@]}" --root a &
wait_until compgen -G '.botella-partial-*'
kill -INT $!
wait $! || is $? 130 "the exit code after Ctrl-C"
is "$(find . -maxdepth 1 -name '.botella-*' -o -name huge)" "" "after Ctrl-C"
no_workers || fail "a command has left its view open"
jq -se --arg path $fs/etc/hostname 'any(.call == "files.open" and .args.path == $path and
    (.args.view | startswith("web@monday:")))' b/var/lib/botella/audit.jsonl >/dev/null ||
    fail "the download is not in the audit log"

echo "# a guest with disks on two volumes"
volume far b --zone y
expect 0 "" on a disk move other 0 far
expect 0 "" on a disk add other 4M
expect 0 "" on a snapshot create other both
dd if=tuesday.img of="$(echo b/far/disks/*/disk0.img)" conv=notrunc,fsync status=none
for name in monday both; do
    expect 0 hostname on a file ls other $fs/etc --snapshot $name
    on a file get other $fs/disk --snapshot $name --to - | cmp - monday.img
done
assert '[.entries[].name | select(endswith(":1"))] == ["disk0.img:1", "disk1.img:1"]' on a \
    file ls other --snapshot both

echo "# backups"
expect 3 "zone y, which host a does not serve" on a file ls web --from backups
first=$(on a backup ls --from backups --json | jq -r '.points[0].point')
expect 0 "" on a backup run web --to backups
expect 0 "" on a file get web $fs/disk --from backups --on b --force
cmp disk tuesday.img
expect 0 "Restore point $first" on b file get web $fs/disk --from backups --at "$first" --force
cmp disk monday.img

echo "# a damaged backup fails, and replaces nothing"
cp -a backups damaged
pack=$(find damaged -path "*/data/$first/*.pack" -size +1M)
echo damage | dd of="$pack" bs=1 seek=2000000 conv=notrunc status=none
echo mine >disk
expect 1 "${pack##*/}" on b file get web $fs/disk --from damaged --at "$first" --force
is "$(<disk) $(find . -maxdepth 1 -name '.botella-*')" "mine " "after the failure"

echo "# rights"
# call TOKEN NAME JSON...: the arguments are the sum of the objects.
call() {
    jq -nc --arg auth "$1" --arg call "$2" \
        '{id: 1, $call, args: ($ARGS.positional | add + {$auth})}' --jsonargs "${@:3}" |
        socat -t 120 - UNIX-CONNECT:a/run/botella/users.sock |
        jq -c 'select(.progress | not) | .result // .error' >last.out
}
answer() { jq -e "$1" last.out >/dev/null || fail "not $1"; }
browse() {
    call "$1" snapshot.browse '{"guest": "web", "snapshot": "monday"}'
    handle=$(jq -ce .handle last.out) || fail "no view"
}
ana=$(on a token create ana --json | jq -r .token)
bob=$(on a token create bob --json | jq -r .token)
expect 0 "" on a grant add token:ana owner --guest web
expect 0 "" on a grant add token:bob owner --guest web
file='{"path": "/disk0.img:1/disk"}'
browse "$ana"
call "$ana" files.read "$handle" "$file"
answer '.message | contains("files.open")'
call "$ana" files.open "$handle" "$file"
call "$ana" files.read "$handle" "$file" '{"offset": 4194304}'
answer '.data == []'
call "$bob" files.readdir "$handle"
answer '.code == "EPIPE"'
call "$ana" snapshot.browse '{"guest": "other", "snapshot": "monday"}'
answer '.code == "EACCES"'
call "$ana" backup.browse "{\"guest\": \"web\", \"from\": \"$dir/backups\", \"host\": \"b\"}"
answer '.code == "EACCES"'
expect 0 "" on a grant add token:ana operator --guest web
expect 0 "" on a grant add token:ana owner --guest other
call "$ana" files.read "$handle" "$file"
answer '.code == "EACCES"'
call "$ana" files.read "$handle" "$file" '{"guest": "other"}'
answer '.code == "EPIPE"'
expect 0 "" on a grant add token:ana owner --guest web

echo "# a snapshot that is replaced meanwhile is never mixed with its successor"
expect 0 "" on a snapshot delete web monday
expect 0 "" on a snapshot create web monday
call "$ana" files.read "$handle" "$file"
answer '.message | contains("was it deleted")'

echo "# the reader has no privileges; when it dies, the view ends"
reader=$(pgrep -P "$(workers)")
is "$(awk '/^Cap(Prm|Amb)/ { printf "%d", $2 }' "/proc/$reader/status")" 00 capabilities
(($(stat -c %u "/proc/$reader") > 65534)) || fail "the reader's user"
[[ ! -e /proc/$reader/root$dir/b/y ]] || fail "the reader sees the volume"
is "$(find "/proc/$reader/fd" -lname '*disk0.img*')" "" "the reader's descriptors"
kill -9 "$reader"
call "$ana" files.readdir "$handle"
answer '.message | contains("libguestfs has stopped")'
wait_until no_workers
call "$ana" files.readdir "$handle"
answer '.code == "EPIPE"'

echo "# abandoned views make room, and end with botellad"
for _ in 1 2 3 4; do browse "$ana"; done
expect 3 "which is the limit" on a file ls web "${snap[@]}"
sleep 30
expect 0 "" on a file ls web "${snap[@]}"
reader=$(pgrep -P "$(workers | head -n 1)")
kill_hard b
wait_until test ! -e "/proc/$reader/root"

echo "# without libguestfs"
BOTELLA_LIBGUESTFS=libmissing.so.0 start_daemon b
wait_until on b snapshot ls web
expect 1 "apt install libguestfs0" on b file ls web "${snap[@]}"
