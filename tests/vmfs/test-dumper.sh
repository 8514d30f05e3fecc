#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# What is on the LUN is what docs/reference/format.md says: a reader written from it alone (dump-volume.pl) lists a volume after it was
# unmounted, and finds what find(1) and sha256sum(1) saw through the mount.
set -uo pipefail
[[ $(id -u) == 0 ]] || { echo "only root can mount"; exit 77; }
[[ -c /dev/fuse ]] && : <>/dev/fuse 2>/dev/null || { echo "no /dev/fuse"; exit 77; }
perl -MDigest::SHA -e 'exit !(~0 > 2**32)' || { echo "no perl with 64 bits"; exit 77; }

build=${builddir:-.}
dumper=$(dirname "$0")/dump-volume.pl
. "$(dirname "$0")/list-files.sh"
work=$(mktemp -d "${TMPDIR:-/tmp}/botella-dumper.XXXXXX")
lun=$work/lun mnt=$work/mnt
daemon=
mkdir "$mnt" "$work/run"
cleanup() {
    umount -l "$mnt" 2>/dev/null
    [[ -n $daemon ]] && kill -9 "$daemon" 2>/dev/null
    rm -rf "$work"
}
trap cleanup EXIT
die() { echo "FAILED: $*"; exit 1; }

up() {
    "$build/mount.botella" "$lun" "$mnt" -F \
        -o "host=h,hostid=00000001-0000-4000-8000-000000000000,run-dir=$work/run" > "$work/mount.log" 2>&1 &
    daemon=$!
    for _ in {1..300}; do
        mountpoint -q "$mnt" && return
        kill -0 "$daemon" 2>/dev/null || break
        sleep 0.1
    done
    cat "$work/mount.log"
    die "mount.botella does not mount"
}

down() {
    umount "$mnt" || die "umount"
    wait "$daemon" || { cat "$work/mount.log"; die "the daemon ended with status $?"; }
    daemon=
}

# Files whose trees have several levels, holes, units written one by one; directories of several levels.
populate() {
    local n long
    long=$(printf 'x%.0s' {1..200})
    mkdir -p many deep/{1,2/{3,4}} special || return
    (cd many && for n in {1..700}; do : > "$n-${long:n % 190}" || exit; done) || return
    echo hello > hello && ln hello deep/1/again && ln -s hello short && ln -s "$(printf '/y%.0s' {1..1900})" long || return
    ln -s "$(printf 'z%.0s' {1..1536})" exactly || return
    dd if=/dev/urandom of=deep/random bs=77777 count=50 status=none || return
    # each write allocates a cluster of which one or two units are written, with holes between the clusters
    perl -e 'open F, ">sparse" or die; for (0 .. 599) { sysseek(F, ($_ * 7919 % 600) * 3 * 65536 + $_ % 16 * 4096 + 5, 0);
                                                       syswrite(F, "unit $_" x 700) or die $! }' || return
    cp sparse moved && fallocate -p -o 10000000 -l 33333333 moved && truncate -s 100000001 moved && truncate -s 5 hello || return
    fallocate -l 3M allocated && : > deep/kept && fallocate -n -l 5M deep/kept && echo end >> allocated || return
    mkfifo special/fifo && mknod special/block b 8 300 && mknod special/char c 4095 70000 || return
    perl -MSocket -e 'socket(S, AF_UNIX, SOCK_STREAM, 0) and bind(S, sockaddr_un("special/socket")) or die $!' || return
    chmod 4751 deep/1/again && chown 1234:4321 deep/random && touch -d '1931-05-06 07:08:09.123456789' many || return
    for n in {1..700..3}; do rm "many/$n-${long:n % 190}" || return; done
    mv deep/2/3 deep/1/moved && rm -r deep/2 && mkdir empty
}

truncate -s 600M "$lun"
"$build/mkfs.botella" -q -L dumped --slots 4 "$lun" || die "mkfs.botella"
up
(cd "$mnt" && populate) || die "populate"
down
up      # so that nothing comes from what the first mount knew
(cd "$mnt" && list_files) > "$work/expected" || die "list"
down

"$build/fsck.botella" -q "$lun" > "$work/fsck" || { cat "$work/fsck"; die "fsck.botella"; }
"$dumper" "$lun" > "$work/dumped" || die "dump-volume.pl"
LC_ALL=C sort -o "$work/dumped" "$work/dumped"
diff "$work/expected" "$work/dumped" > "$work/diff" || { head -n 20 "$work/diff"; die "the listings differ"; }
lines=$(wc -l < "$work/dumped")
((lines > 450)) || die "only $lines names"

# A byte changed in any metadata block that it reads is seen: the superblock, a slot, a bitmap, a summary.
for offset in $((1048576 + 300)) $((2097152 + 12)) $((8388608 + 4096 + 4000)) $((8388608 + 8192 + 68)); do
    dd if="$lun" of="$work/byte" bs=1 skip="$offset" count=1 status=none
    printf '\377' | dd of="$lun" bs=1 seek="$offset" conv=notrunc status=none
    "$dumper" "$lun" > /dev/null 2>&1 && die "damage at $offset is not seen"
    dd if="$work/byte" of="$lun" bs=1 seek="$offset" conv=notrunc status=none
done
echo "$lines names are the same"
