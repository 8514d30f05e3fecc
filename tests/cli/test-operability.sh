#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# What an administrator sees and does: two hosts on this machine with one volume; who holds what, breaking, fencing, forgotten
# reservations, the way back of a fenced host.  Each promise has its refusal.
set -euo pipefail
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "$0")/mounts.sh"

begin operability
lun=$dir/lun
a() { "$builddir/cli/botella" "$@" --root "$dir/a"; }
b() { "$builddir/cli/botella" "$@" --root "$dir/b"; }

prints_not() { ! grep -qF -- "$1" "$dir/last.out" || fail "\"$1\" is there"; }

up() {
    mkdir -p "$dir/mnt-$1" "$dir/$1/run/botella"
    BOTELLA_CONSOLE=$dir/$1.console "$builddir/mount.botella" "$lun" "$dir/mnt-$1" -F -o \
        "host=$1,hostid=$(printf '%08d' "$(printf '%d' "'$1")")-0000-4000-8000-000000000000,run-dir=$dir/$1/run/botella" \
        2>>"$dir/$1.log" &
    running[$1]=$!
    wait_until mountpoint -q "$dir/mnt-$1"
    : >>"$dir/$1.console"
}
down() {
    umount "$dir/mnt-$1"
    wait "${running[$1]}"
    unset "running[$1]"
}
sees() { grep -Eq "  $2 +active +[0-9.]+ +[0-9]" <("$1" volume show ops); }        # with a heartbeat

truncate -s 1G "$lun"
"$builddir/mkfs.botella" -q -L ops --slots 4 --profile fast --fence pr "$lun"
: >"$dir/a.console"; : >"$dir/b.console"
up a
up b
wait_until sees a b
wait_until sees b a

echo "# volume show: slots, ages, states, keys"
expect 0 "2 of 4 slots are free" a volume show ops
grep -Eq '^ *[0-9]+  a +active +1\.1 +[0-9.]+ m?s +[0-9a-f]{16}  this host' "$dir/last.out" || fail "our slot"
grep -Eq '^ *[0-9]+  b +active +1\.1 +[0-9.]+ m?s +[0-9a-f]{16} *$' "$dir/last.out" || fail "the slot of b"
expect 0 "Reserved:   yes" b volume show ops
prints_not STALE
expect 1 "no volume nix is mounted" a volume show nix
expect 3 "mounted in the foreground" a volume restart ops

echo "# volume df: the same on both"
expect 0 "Provisioned:" a volume df ops
expect 0 "Provisioned:" b volume df
expect 1 "no volume nix is mounted" a volume df nix
a volume show ops --json | jq -e '.registrations.keys | length == 2 and all(.in_use)' >/dev/null || fail "volume show --json"

echo "# locks: who holds what"
mkdir -p "$dir/mnt-a/data"
exec {held}>"$dir/mnt-a/data/file"
echo content >&"$held"
# When b looks at the folder, a gives back what lies idle there; from then on the file stays a's.
held_by_a() { touch "$dir/mnt-a/data/file" && sleep 0.3 && grep -q "Held by:  host a" <(b lock show ops /data/file); }
wait_until held_by_a
expect 0 "Held by:  host a (slot" b lock show ops /data/file
expect 0 "last heartbeat" b lock show ops data/file
expect 0 "Held by:  host a" a lock show ops "$dir/mnt-a/data/file"
address=$(a lock show ops /data/file --json | jq .address)
expect 0 "Held by:  host a" b lock show ops "$address"
expect 0 "file" a lock ls
grep -Eq "^ *$address  file" "$dir/last.out" || fail "lock ls does not have it"
a lock ls --volume ops --json | jq -e ".[0].locks | any(.address == $address and .held)" >/dev/null || fail "lock ls --json"
expect 1 "no volume nix" a lock ls --volume nix
expect 1 "No such file" a lock show ops /data/nix
expect 1 "there is no such guest" a lock show ops nobody
expect 1 "empty name" a lock show ops ""
expect 2 "Invalid argument" a lock show ops 17
expect 2 "arguments are missing" a lock show ops

echo "# a lock of a host that lives is not broken"
expect 3 "never broken" b lock break ops /data/file --yes
expect 3 "this host holds it" a lock break ops /data/file --yes
echo more >&"$held" || fail "it was harmed"
exec {held}>&-
sync "$dir/mnt-a/data/file"

echo "# fencing is refused where it must be"
expect 1 "has none of the volumes" a host fence nix
expect 3 "cannot fence itself" a host fence a
expect 3 "is alive: its last heartbeat" b host fence a --yes
expect 0 "would be fenced from 1 volume" b host fence a --force --dry-run
expect 3 "not confirmed" b host fence a --force
expect 0 "active" a volume show ops
[[ ! -s $dir/a.console ]] || fail "a says something on its console"

echo "# a host that lives is shut out by force, says so, and comes back"
expect 0 "Host a is fenced from ops" b host fence a --force --yes
wait_until grep -q "volume ops is lost: this host was fenced" "$dir/a.console"
grep -q "umount $dir/mnt-a" "$dir/a.console" || fail "the console does not say how it comes back"
grep -q "volume ops is lost" "$dir/a.log" || fail "the log does not say so"
if echo lost >>"$dir/mnt-a/data/file"; then fail "it writes still"; fi
expect 0 "To recover:" a volume show ops
expect 0 "LOST" a volume ls
expect 3 "has lost volume ops itself" a host fence b --yes
expect 1 "has none of the volumes" b host fence a
expect 0 "Mode:" b lock show ops /data/file
expect 0 "counts as free" b lock break ops /data/file
umount -l "$dir/mnt-a"
wait "${running[a]}" || true                        # it was fenced, and says so by its exit code
unset "running[a]"
up a
wait_until sees b a
[[ $(cat "$dir/mnt-a/data/file") == $'content\nmore' ]] || fail "its data"

echo "# a dead host: what it held becomes free"
exec {held}>"$dir/mnt-b/data/of-b"
echo content >&"$held"
expect 0 "Held by:  host b" a lock show ops /data/of-b
kill_hard b
exec {held}>&- || true
umount -l "$dir/mnt-b"
got=0
a lock break ops /data/of-b --yes >"$dir/last.out" 2>"$dir/last.err" </dev/null || got=$?
((got == 3 || got == 0)) || fail "exit code $got of lock break"
broken() { a lock break ops /data/of-b --yes </dev/null; }
wait_until broken
expect 0 "3 of 4 slots are free" a volume show ops
up b
wait_until sees a b

echo "# forgotten reservations"
"$builddir/tests/cli/leave-key" "$lun" deadbeef
expect 0 "STALE: not of this volume" a volume show ops
expect 0 "00000000deadbeef" a volume reservations ops
expect 3 "not confirmed" a volume reservations ops --clear
expect 0 "STALE" a volume reservations ops --clear --dry-run
expect 0 "1 registration removed" a volume reservations ops --clear --yes
expect 0 "Reserved:   yes" a volume reservations ops
prints_not STALE
expect 0 "active" b volume show ops
touch "$dir/mnt-b/still-works" "$dir/mnt-a/still-works-too"
expect 1 "no volume nix is mounted" a volume reservations nix
expect 1 "No such file" a volume reservations "$dir/nix"
down a
down b
expect 0 "Reserved:   yes" a volume reservations "$lun"
"$builddir/tests/cli/leave-key" "$lun" deadbeef
expect 0 "Registered: 2 keys" a volume reservations "$lun"
expect 3 "not confirmed" a volume reservations "$lun" --clear
expect 0 "Cleared." a volume reservations "$lun" --clear --yes
expect 0 "Registered: 0 keys" a volume reservations "$lun"
up a
expect 3 "the LUN is in use now" b volume reservations "$lun" --clear --yes
expect 0 "active" a volume show ops
down a

echo "# a copy of the LUN"
cp --sparse=always "$lun" "$dir/copy"
mount_copy() { "$builddir/mount.botella" "$dir/copy" "$dir/mnt-a" -o "host=a,run-dir=$dir/a/run/botella,hostid=$1"; }
expect 32 "this one is a copy" mount_copy 00000097-0000-4000-8000-000000000000
expect 3 "not confirmed" a volume resign "$dir/copy"
expect 0 "would be taken" a volume resign "$dir/copy" --replace --dry-run
expect 32 "this one is a copy" mount_copy 00000097-0000-4000-8000-000000000000
expect 0 "was created on this LUN" a volume resign "$lun" --yes
expect 0 "belongs to this LUN;" a volume resign "$dir/copy" --replace --yes
expect 0 "" mount_copy 00000097-0000-4000-8000-000000000000
[[ $(cat "$dir/mnt-a/data/file") == $'content\nmore' ]] || fail "the copy's data"
expect 0 "mounted" a volume show ops
pid=$(a volume show ops --json | jq .pid)
umount "$dir/mnt-a"
wait_until eval "! kill -0 $pid"
"$builddir/fsck.botella" "$dir/copy" >"$dir/fsck.log" || fail "fsck of the copy: $(cat "$dir/fsck.log")"
expect 1 "No such file" a volume resign "$dir/nix" --yes
expect 0 "label: ops" a volume debug "$dir/copy" SUPER
expect 0 "type: inode" a volume debug "$dir/copy" /data/file
expect 1 "has no SLOT 99" a volume debug "$dir/copy" SLOT 99

echo "# every slot taken"
truncate -s 1G "$dir/one"
"$builddir/mkfs.botella" -q -L one --slots 1 --profile fast "$dir/one"
mount_one() { "$builddir/mount.botella" "$dir/one" "$dir/mnt-$1" -o "host=$1,run-dir=$dir/$1/run/botella,hostid=$2"; }
expect 0 "" mount_one a 00000097-0000-4000-8000-000000000000
expect 0 "a new mount.botella took over" a volume restart one
expect 32 "all slots of the volume are in use, by a" mount_one b 00000098-0000-4000-8000-000000000000
echo content >"$dir/mnt-a/file"
sync "$dir/mnt-a/file"
expect 0 "" "$builddir/mount.botella" "$dir/one" "$dir/mnt-b" -o "ro,host=b,run-dir=$dir/b/run/botella,hostid=00000098-0000-4000-8000-000000000000"
expect 0 "this host has no slot" b volume show one
pid=$(b volume show one --json | jq .pid)
umount "$dir/mnt-b"
wait_until eval "! kill -0 $pid"
pid=$(a volume show one --json | jq .pid)
kill -9 "$(a volume show one --json | jq .supervisor)"     # it would start another one
is_alone() { a volume show one --json | jq -e '.supervisor == null'; }
wait_until is_alone
expect 3 "its supervisor (botella-keeper) has died" a volume restart one
[[ $(<"$dir/mnt-a/file") == content ]] || fail "what a has written, without its keeper"
kill -9 "$pid"
umount -l "$dir/mnt-a"
expect 0 "" mount_one b 00000098-0000-4000-8000-000000000000        # nobody lives: b takes a's place
[[ $(cat "$dir/mnt-b/file") == content ]] || fail "what a had written"
pid=$(b volume show one --json | jq .pid)
umount "$dir/mnt-b"
wait_until eval "! kill -0 $pid"
"$builddir/fsck.botella" "$lun" >"$dir/fsck.log" || fail "fsck: $(cat "$dir/fsck.log")"

echo "# the dash that is shown for a missing label is not a label"
rm "$dir/one"*
truncate -s 1G "$dir/one"
"$builddir/mkfs.botella" -q --slots 1 --profile fast "$dir/one"
expect 0 "" mount_one b 00000098-0000-4000-8000-000000000000
expect 1 "no volume LABEL=- is mounted" b volume df LABEL=-
pid=$(b volume show "$dir/mnt-b" --json | jq .pid)
umount "$dir/mnt-b"
wait_until eval "! kill -0 $pid"
echo "ok"
