#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A LUN is copied while a host writes to it, as an array does it: the copy becomes a volume of its own, and both are mounted side by side,
# found by their labels.
set -euo pipefail
# shellcheck source=tests/cli/mounts.sh
source "$(dirname "$0")/mounts.sh"

begin copy
lun=$dir/lun copy=$dir/copy
export BOTELLA_ROOT=$dir

volume() { "$builddir/cli/botella" volume "$@"; }

# up NAME SOURCE
up() {
    mkdir -p "$dir/$1"
    "$builddir/mount.botella" "$2" "$dir/$1" -F 2>>"$dir/$1.log" &
    running[$1]=$!
    for ((i = 0; i < 600; i++)); do
        mountpoint -q "$dir/$1" && return
        kill -0 "${running[$1]}" 2>/dev/null || break
        sleep 0.1
    done
    fail "$2 is not mounted"
}
down() { umount "$dir/$1" && wait "${running[$1]}" || fail "$1 is not unmounted"; unset "running[$1]"; }
fsck() { "$builddir/fsck.botella" "$1" >"$dir/fsck.log" || fail "fsck of $1: $(cat "$dir/fsck.log")"; }

# Numbered records: each is on the LUN before the next one is written.
write_on() {
    local n
    for ((n = 0; ; n++)); do
        printf '%08d\n' "$n" | dd of="$dir/a/records" bs=9 seek="$n" conv=notrunc,fsync status=none || return 0
        echo "$n" >"$dir/written.new"
        mv "$dir/written.new" "$dir/written"
        : >"$dir/a/name$((n % 20))"
        rm -f "$dir/a/name$(((n + 10) % 20))"
    done
}

written() { cat "$dir/written" 2>/dev/null || echo 0; }
until_written() {
    for ((i = 0; i < 600; i++)); do
        (($(written) < $1)) || return 0
        sleep 0.1
    done
    fail "the writes stop at $(written)"
}

mkdir -p "$dir/run/botella" "$dir"/{upper,work,a}
"$builddir/cli/botella" init bottle --name a --address 127.0.83.1 --listen 127.0.83.1 >/dev/null
echo "scan = $lun, $copy" >>"$dir/etc/botella/botella.conf"
truncate -s 512M "$lun"
"$builddir/mkfs.botella" -q -L fast --slots 4 --profile fast "$lun"

echo "# a volume by its label"
expect 32 "no volume label:nix" "$builddir/mount.botella" label:nix "$dir"
expect 32 "neither LABEL=NAME nor UUID=UUID" "$builddir/mount.botella" uuid:17 "$dir"
up a label:fast
expect 0 "Source:     $lun" volume show LABEL=fast
mkdir -p "$dir/a/vms/web" "$dir/a/vms/broken"
{
    printf 'version = 1\nname = web\nuuid = 00000099-0000-4000-8000-000000000000\nmemory = 1G\n'
    printf 'nic.0.network = br0\nnic.0.mac = 52:54:00:00:00:01\n# mine\n'
} >"$dir/a/vms/web/guest.conf"
mkdir "$dir/a/vms/db"
sed 's/web/db/; s/00000099/00000098/; /^nic/d; $a apart = 00000099-0000-4000-8000-000000000000' "$dir/a/vms/web/guest.conf" |
    dd of="$dir/a/vms/db/guest.conf" conv=fsync status=none
echo nonsense >"$dir/a/vms/broken/guest.conf"
sync "$dir/a/vms/web/guest.conf" "$dir/a/vms/broken/guest.conf"

echo "# copied in one instant, while it is written to"
write_on &
running[writer]=$!
until_written 30
kill -STOP "${running[a]}"
sleep 0.1                                       # for what is under way in the kernel
written=$(written)
cp --sparse=always "$lun" "$copy"
kill -CONT "${running[a]}"

echo "# it is refused, then a volume of its own"
expect 32 "this one is a copy" "$builddir/mount.botella" "$copy" "$dir"
expect 0 "COPY of another LUN" volume scan
expect 3 "not confirmed" volume resign "$copy"
expect 0 "would be resignatured as a new volume" volume resign "$copy" --dry-run
expect 3 "in use now: host 'a'" volume resign "$lun" --force --yes
expect 0 "it is no copy: nothing to do" volume resign "$lun" --yes
expect 2 "cannot be a label" volume resign "$copy" --label 'a b'
expect 0 "mounted beside the original" volume resign LABEL=fast --yes
grep -q "guest broken stays as it is" "$dir/last.err" || fail "nothing is said of a wrong guest.conf"
expect 0 "Registered: 0 keys" volume reservations "$copy"       # host a has never been connected to the copy
label=$(volume scan --json | jq -r '.[].label | select(. != "fast")')
[[ $label =~ ^fast-[0-9a-f]{8}$ ]] || fail "its label: $label"
expect 0 "nothing to do" volume resign "$copy" --yes
up b "LABEL=$label"
for ((n = 0; n <= written; n++)); do printf '%08d\n' "$n"; done >"$dir/expected"
cmp -n $(((written + 1) * 9)) "$dir/expected" "$dir/b/records" || fail "the copy's records"
grep -q '^# mine' "$dir/b/vms/web/guest.conf" || fail "the guest of the copy is not defined as before"
! grep -q 'uuid = 00000099\|52:54' "$dir/b/vms/web/guest.conf" || fail "the guest of the copy has the UUID or MAC of the original's"
grep -q 'uuid = 00000099' "$dir/a/vms/web/guest.conf" || fail "the guest of the original was changed"
grep -qx "$(sed -n 's/^uuid/apart/p' "$dir/b/vms/web/guest.conf")" "$dir/b/vms/db/guest.conf" || fail "a rule of the copy is about the original"
echo b >"$dir/b/only-b"
[[ ! -e $dir/a/only-b ]] || fail "they are one"
until_written $(($(written) + 5))
kill "${running[writer]}"
wait "${running[writer]}" 2>/dev/null || true
unset "running[writer]"
down b
down a
fsck "LABEL=$label"
fsck "$lun"

"$(dirname "$0")/../vmfs/dump-volume.pl" "$copy" >/dev/null || fail "it is not what docs/reference/format.md says"

echo "# a line of fstab"
if mount -t overlay -o "lowerdir=/usr/sbin,upperdir=$dir/upper,workdir=$dir/work" overlay /usr/sbin 2>/dev/null; then
    ln -sf "$(realpath "$builddir/mount.botella")" /usr/sbin/mount.botella
    echo "label:fast $dir/a botella _netdev,nofail 0 0" >"$dir/fstab"
    expect 0 "" mount -a -T "$dir/fstab"
    [[ -e $dir/a/records ]] || fail "it is not mounted"
    expect 0 "" mount -a -T "$dir/fstab"        # it is there already
    (($(findmnt -no SOURCE "$dir/a" | grep -c '^label:fast$') == 1)) || fail "mounted as $(findmnt -no SOURCE "$dir/a")"
    pid=$(volume show fast --json | jq .pid)
    umount "$dir/a"
    while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done
fi

echo "# two volumes of one label"
expect 0 "mounted beside the original" volume resign "$copy" --force --yes --label fast
expect 32 "2 volumes are called label:fast: UUID=" "$builddir/mount.botella" label:fast "$dir/a"
grep -q "on $lun, UUID=.* on $copy" "$dir/last.err" || fail "they are not named"
expect 1 "2 volumes are called LABEL=fast" volume grow LABEL=fast
uuid=$(volume scan --json | jq -r ".[] | select(.source == \"$copy\").uuid")
up b "uuid:$uuid"
[[ -e $dir/b/only-b ]] || fail "it is the other one"
down b

echo "# a copy that takes the original's place"
mv "$copy" "$dir/old"
cp --sparse=always "$lun" "$copy"
rm "$lun"
expect 0 "belongs to this LUN;" volume resign "$copy" --replace --yes
expect 0 "Volume other (" volume resign "$copy" --label other
expect 0 "LABEL=other UUID=" volume id "$copy"
expect 0 "Volume fast (" volume resign "$copy" --label fast
up a label:fast
grep -q 'uuid = 00000099' "$dir/a/vms/web/guest.conf" || fail "its guest is another one"
down a
fsck "$copy"

echo "# --force on the LUN that a dead host really used: the reservation stays to keep that host out"
up a label:fast
pid=$(volume show fast --json | jq .pid)
kill -9 "${running[a]}" "$pid" 2>/dev/null || true
kill_hard a
umount -l "$dir/a"
expect 0 "Cleared" volume reservations "$copy" --clear --yes
expect 0 "mounted beside the original" volume resign "$copy" --force --yes
expect 0 "Reserved:   yes" volume reservations "$copy"

echo "# a full volume has no room for another journal: it says so, and a copy stays untouched"
rm "$copy"*
truncate -s 256M "$lun"
"$builddir/mkfs.botella" -q -f -L full --slots 4 --profile fast "$lun"
up a "$lun"
for ((n = 0; ; n++)); do fallocate -o "${n}M" -l 1M "$dir/a/filler" 2>/dev/null || break; done
down a
expect 32 "a new host needs" "$builddir/mount.botella" "$lun" "$dir/b" \
    -o host=b,hostid=00000000-0000-4000-8000-00000000000b
cp --sparse=always "$lun" "$copy"
expect 1 "MiB of contiguous space" volume resign "$copy" --dry-run
expect 1 "MiB of contiguous space" volume resign "$copy" --yes
cmp "$lun" "$copy" || fail "a refused resignature has written"
expect 0 "belongs to this LUN;" volume resign "$copy" --replace --yes
echo "ok"
