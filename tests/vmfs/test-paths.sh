#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# A mounted volume on the Linux target over two paths, of one portal group and then of two.  Each in turn stands still for longer than the
# lease, under load: no program sees an error, the host keeps its rights, and what is on the disk is what was written last, also when the
# path goes on and what it had under way comes out of it.  Prints TAP.
set -euo pipefail
. "$(dirname "$0")/../lun/targets.sh"
. "$(dirname "$0")/../lun/proxies.sh"
[[ $(id -u) == 0 ]] || skip "only root can mount"
[[ -c /dev/fuse ]] && : <>/dev/fuse 2>/dev/null || skip "no /dev/fuse"
if [[ -z ${BOTELLA_TEST_MOUNT-} ]]; then
    BOTELLA_TEST_MOUNT=1 exec unshare --mount --propagation private "$0" "$@"
fi
writers=3 dead=9         # the lease of profile fast is 6 s
daemon='' loops=() tests=0
declare -A ends=([one]='was reinstated through' [two]='in-doubt writes are blocked')    # what is said then

targets_begin
host=host=a,hostid=00000001-0000-4000-8000-000000000000
mkdir "$dir/mnt" "$dir/run"

end() {
    touch "$dir/stop"
    [[ -z $daemon ]] || kill -9 "$daemon" 2>/dev/null || true
    umount -l "$dir/mnt" 2>/dev/null || true
    for path in 0 1; do "$dir/disturb" cut "$path" 2>/dev/null || true; done
    targets_end
}
trap end EXIT

# content WRITER NUMBER
content() { head -c 65536 < <(yes "writer $1 number $2"); }
# Writes blocks of a file, each with its own number in it, durably, and reads them back, until $dir/stop is there.
write_on() {
    local n=0 file=$dir/mnt/file$1 block=$dir/block$1
    while [[ ! -e $dir/stop ]]; do
        n=$((n + 1))
        content "$1" "$n" >"$block"
        dd if="$block" of="$file" bs=64k seek=$((n % 16)) count=1 oflag=direct conv=notrunc,fsync status=none || return 1
        if ((n % 4 == 0)); then
            dd if="$file" of="$block.back" bs=64k skip=$((n % 16)) count=1 iflag=direct status=none || return 1
            cmp "$block" "$block.back" || return 1
        fi
        echo "$n" >"$dir/count$1.new"
        mv "$dir/count$1.new" "$dir/count$1"
    done
}

# Each block of the file has what writer $1 wrote last.
is_last() {
    local n last
    last=$(cat "$dir/count$1")
    for ((n = last; n > 0 && n > last - 16; n--)); do
        content "$1" "$n" | cmp - <(dd if="$dir/mnt/file$1" bs=64k skip=$((n % 16)) count=1 iflag=direct status=none) || return 1
    done
}

counts() { cat "$dir"/count? 2>/dev/null | tr '\n' ' '; }
# All writers have got on by five blocks since $1 ("N N N ").
got_on() {
    local was=($1) i now
    for ((i = 0; i < writers; i++)); do
        now=$(cat "$dir/count$i")
        ((${now:-0} >= ${was[i]:-0} + 5)) || return 1
    done
}
# The log says $1 once more, of both sessions, than the $2 times before.
told() { (($(grep -c "$1" "$dir/mount.log" || true) >= $2 + 2)); }
# The paths are back and quiet, and it was tried of which portal groups they are.  (When a path thaws, logins from before arrive late
# and end its new session once more.)
settled() {
    local lines last
    lines=$(grep -cE "is lost|in use again|portal group" "$dir/mount.log")
    last=$(grep -E "is lost for data|portal group" "$dir/mount.log" | tail -n 1)
    [[ $last == *"of $groups portal group"* ]] || return 1
    sleep 2
    [[ $(grep -cE "is lost|in use again|portal group" "$dir/mount.log") == "$lines" ]]
}
failed() { echo "not ok $tests - $*"; cat "$dir/mount.log" "$dir/errors" 2>/dev/null | tail -n 30 | sed 's/^/# /'; exit 1; }

# stand_still PATH: for longer than the lease, and longer than it takes to send again what it had.
stand_still() {
    local path=$1 back lost was
    back=$(grep -c "path $path of the source is in use again" "$dir/mount.log" || true)
    lost=$(grep -c "path $path of the source is lost" "$dir/mount.log" || true)
    "$dir/disturb" freeze "$path"
    wait_for 60 told "path $path of the source is lost" "$lost" || failed "it is not noticed that path $path stands still"
    sleep "$dead"
    was=$(counts)
    wait_for 60 got_on "$was" || failed "no progress while path $path stands still: $was, $(counts)"
    "$dir/disturb" thaw "$path"
    was=$(counts)
    wait_for 60 got_on "$was" || failed "no progress after path $path went on"
    wait_for 60 told "path $path of the source is in use again" "$back" || failed "path $path does not come back"
    wait_for 60 settled || failed "the paths do not settle"
}

# over GROUPS PATH...: these stand still one after the other; GROUPS: one or two.
over() {
    local groups=$1 second lun path loop i
    shift
    tests=$((tests + 1))
    target_lio 1G
    second=$lio_port
    [[ $groups == one ]] || second=$((lio_port + 1))
    proxies_begin "$lio_port" "$second"
    trap end EXIT
    lun=iscsi://127.0.0.1:$proxies,127.0.0.1:$((proxies + 1))/$target_iqn/0
    rm -f "$dir/stop" "$dir/errors"
    "$builddir/mkfs.botella" -q -L test --slots 4 --profile fast "$lun" >"$dir/mkfs.log" 2>&1 ||
        { sed 's/^/# /' "$dir/mkfs.log"; failed mkfs; }
    "$builddir/mount.botella" "$lun" "$dir/mnt" -F -o "$host,run-dir=$dir/run,ctl=$dir/run/a.sock" 2>"$dir/mount.log" &
    daemon=$!
    wait_for 60 mountpoint -q "$dir/mnt" || failed mount
    loops=()
    for ((i = 0; i < writers; i++)); do
        echo 0 >"$dir/count$i"
        write_on "$i" 2>>"$dir/errors" &
        loops+=($!)
    done
    wait_for 60 got_on "0 0 0" || failed "the writers do not get on"
    wait_for 60 settled || failed "it is not found out that both paths are of $groups portal group(s)"
    for path in "$@"; do stand_still "$path"; done
    touch "$dir/stop"
    for loop in "${loops[@]}"; do wait "$loop" || failed "a writer failed: $(tail -n 3 "$dir/errors")"; done
    [[ ! -s $dir/errors ]] || failed "$(tail -n 3 "$dir/errors")"
    for ((i = 0; i < writers; i++)); do is_last "$i" || failed "writer $i finds something else than it wrote last"; done
    ! grep -E "lost its lease|fenced|lease ran out|lease expired" "$dir/mount.log" || failed "the host lost its lease"
    echo "# blocks written: $(counts); times that writes of a dead path were ended: $(grep -c "${ends[$groups]}" "$dir/mount.log" || true)"
    umount "$dir/mnt"
    wait "$daemon" || failed "mount.botella did not end well"
    daemon=''
    "$builddir/fsck.botella" -n "$lun" >"$dir/fsck.log" 2>&1 || { sed 's/^/# /' "$dir/fsck.log"; failed fsck; }
    for path in 0 1; do "$dir/disturb" cut "$path"; done
    target_lio_end
    echo "ok $tests - a path that stays dead costs nobody a write: $groups portal group(s)"
}

echo 1..2
over two 0 1 0
over one 0 1 0
