#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# Real mounts over a LUN in a file: one host, two hosts on one machine, hosts that are killed, and bad input.  Prints TAP.
set -uo pipefail
skip() { echo "SKIP: $1"; exit 77; }
[[ $(id -u) == 0 ]] || skip "only root can mount"
[[ -c /dev/fuse ]] && : <>/dev/fuse 2>/dev/null || skip "no /dev/fuse"
# A mount namespace of its own: what others make meanwhile does not get copies of our mounts and keep them busy.
if [[ -z ${BOTELLA_TEST_MOUNT-} ]]; then
    BOTELLA_TEST_MOUNT=1 exec unshare --mount --propagation private "$0" "$@"
fi

work=$(mktemp -d "${TMPDIR:-/tmp}/botella-mount.XXXXXX")
mkfs=$builddir/mkfs.botella mount=$builddir/mount.botella fsck=$builddir/fsck.botella exercise=$builddir/tests/vmfs/exercise
lun=$work/lun
. "$(dirname "$0")/image.sh"
mkdir "$work/a" "$work/b" "$work/run"

cleanup() {
    local host
    for host in a b; do
        [[ -e $work/$host.pid ]] && kill -9 "$(<"$work/$host.pid")" 2>/dev/null
        umount -l "$work/$host" 2>/dev/null
    done
    rm -rf "$work"
}
trap cleanup EXIT

tests=0 failed=0
# Runs function $1 as a test.
try() {
    tests=$((tests + 1))
    local rc
    (set -e; "$1") >"$work/out" 2>&1        # not as a condition: set -e would be without effect
    rc=$?
    if ((rc == 0)); then
        echo "ok $tests - ${1//_/ }"
    else
        sed 's/^/# /' "$work/out"
        tail -n 5 "$work"/*.log 2>/dev/null | sed 's/^/# /'
        echo "not ok $tests - ${1//_/ }"
        failed=1
    fi
    for host in a b; do
        [[ -e $work/$host.pid ]] || continue
        down "$host" >/dev/null 2>&1 || kill_host "$host" >/dev/null 2>&1
    done
}

fresh() {
    rm -f "$lun"*
    truncate -s "${1:-1G}" "$lun"
    shift $(($# > 0))
    "$mkfs" -q -L test --slots 4 "$@" "$lun"
}

# Succeeds if the command fails ("! command" is nothing to set -e).
fails() {
    if "$@"; then
        echo "should have failed: $*"
        return 1
    fi
}

id_of() { printf '%08d-0000-4000-8000-000000000000' "$(printf '%d' "'$1")"; }

# Mounts on host $1 (a or b) with more options $2; the daemon stays a child of ours, so that its end can be waited for.
up() {
    "$mount" "$lun" "$work/$1" -F -o "host=$1,hostid=$(id_of "$1"),run-dir=$work/run,ctl=$work/run/$1.sock,${2:-nosuid}" \
        2>"$work/$1.log" &
    echo $! >"$work/$1.pid"
    local i
    for ((i = 0; i < 300; i++)); do
        mountpoint -q "$work/$1" && return 0
        kill -0 "$(<"$work/$1.pid")" 2>/dev/null || break
        sleep 0.1
    done
    echo "host $1 did not mount"
    cat "$work/$1.log"
    return 1
}

wait_gone() {
    local i pid
    pid=$(<"$work/$1.pid")
    for ((i = 0; i < 2400; i++)); do
        kill -0 "$pid" 2>/dev/null || { rm -f "$work/$1.pid"; return 0; }
        sleep 0.1
    done
    echo "the daemon of host $1 does not end"
    return 1
}

down() {
    [[ -e $work/$1.pid ]] || return 0
    umount "$work/$1" || umount -l "$work/$1"
    wait_gone "$1"
}

kill_host() {
    kill -9 "$(<"$work/$1.pid")"
    wait_gone "$1"
    umount -l "$work/$1"
}

clean() { "$fsck" "$lun"; }

mounts_and_unmounts() {
    fresh
    up a
    [[ -d $work/a/vms ]]
    [[ $(stat -f -c %T "$work/a") == fuse* ]]
    down a
    clean
}

mount_8_helper_goes_to_the_background() {
    fresh
    "$mount" "$lun" "$work/a" -o "rw,_netdev,host=a,hostid=$(id_of a),ctl=$work/run/a.sock"
    echo data >"$work/a/file"
    rc=0
    "$mount" "$lun" "$work/b" -o "host=a,hostid=$(id_of a),ctl=$work/run/a.sock" || rc=$?
    [[ $rc == 32 ]]
    grep -q '"label": *"test"' <(echo '{"id":1,"call":"volume.status"}' | timeout 5 socat -t 5 - "UNIX:$work/run/a.sock")
    umount "$work/a"
    for ((i = 0; i < 100; i++)); do flock -n "$work/run/a.sock.mounted" true && break; sleep 0.1; done
    clean
}

random_io_against_a_model() {
    fresh
    up a
    for seed in 1 2 3; do
        "$exercise" model "$work/a/file" $seed 400
        "$exercise" model "$work/a/direct" $seed 400 direct
    done
    down a
    clean
}

random_io_with_clusters_of_16_KiB() {
    fresh 1G -c 16K
    up a
    "$exercise" model "$work/a/file" 7 600
    down a
    clean
}

unaligned_direct_io_is_refused() {
    fresh
    up a
    "$exercise" align "$work/a/file"
    down a
}

two_hosts_in_one_directory() {
    fresh
    up a
    up b
    mkdir "$work/a/dir"
    "$exercise" names "$work/a/dir" a 1 400 >"$work/names.a" & p1=$!
    "$exercise" names "$work/b/dir" b 2 400 >"$work/names.b" & p2=$!
    wait $p1
    wait $p2
    sort "$work/names.a" "$work/names.b" >"$work/expected"
    ls "$work/a/dir" | sort | diff "$work/expected" -
    ls "$work/b/dir" | sort | diff "$work/expected" -
    down b
    down a
    clean
}

# Host b never stops to change a directory; host a reads and changes it all the same.
no_host_is_shut_out_of_a_directory() {
    local i busy before
    fresh
    up a
    up b
    mkdir "$work/b/dir"
    "$exercise" names "$work/b/dir" b 2 1000000000 >/dev/null &
    busy=$!
    for i in 1 2 3; do
        before=$(ls "$work/b/dir")
        while [[ $(ls "$work/b/dir") == "$before" ]]; do sleep 0.01; done       # b has it, or had it since
        ls "$work/a/dir" >/dev/null
        : >"$work/a/dir/a$i"
    done
    kill "$busy"
    wait "$busy" || true
    down b
    down a
    clean
}

one_host_reads_what_the_other_wrote() {
    fresh
    up a
    up b
    for i in 1 2 3 4 5; do
        head -c 300000 /dev/urandom >"$work/a/x$i"
        cmp "$work/a/x$i" "$work/b/x$i"
        head -c 100000 /dev/urandom | dd of="$work/b/x$i" bs=64k conv=notrunc status=none
        cmp "$work/b/x$i" "$work/a/x$i"
        echo more >>"$work/a/x$i"
        echo more >>"$work/b/x$i"
        [[ $(stat -c %s "$work/a/x$i") == 300010 ]]
    done
    down a
    down b
    clean
}

programs_of_two_hosts_lock_a_file() {
    local rc=0 waiter
    fresh 1G --profile fast
    up a
    up b
    touch "$work/a/file"
    exec 8<>"$work/a/file" 9<>"$work/b/file"
    flock -x 8
    fails flock -n -x 9
    fails flock -n -s 9
    flock -s 8
    flock -n -s 9
    fails flock -n -x 8
    flock -u 9
    flock -x 8
    timeout 1 flock -x 9 || rc=$?       # a signal ends the waiting
    [[ $rc == 124 ]]
    flock -x 9 8>&- & waiter=$!
    sleep 0.5
    kill -0 $waiter
    exec 8>&-                           # who closes the file lets go
    wait $waiter
    flock -u 9

    flock -x --no-fork "$work/a/file" sleep 1000 9>&- & waiter=$!
    sleep 0.5
    fails flock -n -x 9
    kill -9 $waiter                     # so does who is killed
    wait $waiter || true
    timeout 10 flock -x 9               # (other hosts hear of it a moment later)
    flock -u 9
    exec 8<>"$work/a/file"
    flock -x 8
    fails flock -n -x 9
    kill_host a                         # and a host that dies, once it is recovered
    timeout 60 flock -x 9
    exec 8>&- 9>&-
    down b
    clean
}

# Locks byte 1 of the file on host $1, to "read" or "write", and keeps it.
hold() {
    : >"$work/held"
    "$posix" "$work/$1" --hold file "$2" 1000 >"$work/held" & holder=$!
    until grep -q locked "$work/held"; do kill -0 $holder; sleep 0.1; done
}

programs_of_two_hosts_lock_bytes() {
    local posix=$builddir/tests/vmfs/posix holder
    fresh 1G --profile fast
    up a
    up b
    mkdir "$work/a/dir"
    "$posix" "$work/a/dir" --between "$work/b/dir"
    chmod 1777 "$work/a"
    "$posix" "$work/a" "lock"
    touch "$work/a/file"
    hold a write
    fails timeout 1 "$posix" "$work/b" --hold file read 0
    kill -9 $holder                     # it is gone with its process
    wait $holder || true
    timeout 60 "$posix" "$work/b" --hold file write 0
    hold a write
    kill_host a                         # and with its host, once that is recovered
    timeout 60 "$posix" "$work/b" --hold file write 0
    kill -9 $holder
    down b
    clean
}

forced_unmount_ends_those_that_wait() {
    local posix=$builddir/tests/vmfs/posix holder waiter
    fresh 1G --profile fast
    up a
    up b
    touch "$work/a/file"
    hold a write
    "$posix" "$work/b" --hold file write 0 & waiter=$!
    sleep 0.5
    kill -0 $waiter
    umount -f "$work/b" || umount -l "$work/b"
    wait_gone b
    fails wait $waiter
    kill -9 $holder
    wait $holder || true
    down a
    clean
}

unmounted_while_a_guest_is_cloned() {
    local i clones
    fresh
    up a
    mkdir "$work/a/vms/web"
    for ((i = 0; i < 60; i++)); do echo data >"$work/a/vms/web/disk$i"; done
    for ((i = 0; i < 50; i++)); do
        echo "{\"id\": $i, \"call\": \"snapshot.clone\", \"args\": {\"guest\": \"web\", \"to\": \"clone$i\"}}"
    done | timeout 30 socat -t 30 - "UNIX:$work/run/a.sock" >/dev/null & clones=$!
    until [[ -e $work/a/vms/clone1 ]]; do sleep 0.01; done
    down a
    wait $clones || true
    grep "is unmounted" "$work/a.log"
    clean
}

thin_and_full() {
    fresh 256M
    up a
    truncate -s 1T "$work/a/thin"
    [[ $(stat -c %b "$work/a/thin") == 0 ]]
    echo x | dd of="$work/a/thin" bs=4k seek=100000000 conv=notrunc status=none
    [[ $(stat -c %b "$work/a/thin") -le 256 ]]
    fails dd if=/dev/zero of="$work/a/big" bs=1M oflag=direct 2>"$work/dd"
    grep -q "No space left" "$work/dd"
    first=$(stat -c %s "$work/a/big")
    rm "$work/a/big"                # deleting needs no space
    for ((i = 0; i < 50; i++)); do
        dd if=/dev/zero of="$work/a/big" bs=1M oflag=direct 2>"$work/dd" || true
        [[ $(stat -c %s "$work/a/big") -ge $((first * 9 / 10)) ]] && break
        rm "$work/a/big"
        sleep 0.2
    done
    [[ $(stat -c %s "$work/a/big") -ge $((first * 9 / 10)) ]]
    down a
    clean
}

unlinked_file_stays_while_open() {
    fresh
    up a
    mkfifo "$work/fifo.$$"
    "$exercise" hold "$work/a/f" <"$work/fifo.$$" >"$work/held" & pid=$!
    exec 9>"$work/fifo.$$"
    for ((i = 0; i < 50; i++)); do grep -q held "$work/held" && break; sleep 0.1; done
    [[ ! -e $work/a/f ]]
    echo go >&9
    exec 9>&-
    wait $pid
    down a
    clean
}

killed_with_an_unlinked_file_open() {
    fresh
    up a
    mkfifo "$work/fifo2.$$"
    "$exercise" hold "$work/a/f" <"$work/fifo2.$$" >"$work/held" & pid=$!
    exec 9>"$work/fifo2.$$"
    for ((i = 0; i < 50; i++)); do grep -q held "$work/held" && break; sleep 0.1; done
    kill_host a
    exec 9>&-
    wait $pid || true
    up a
    down a
    clean | tee "$work/fsck"
    fails grep -qi orphan "$work/fsck"
}

killed_at_random_points() {
    fresh 1G
    rm -f "$work/synced"
    for round in 1 2 3 4 5 6; do
        up a
        [[ ! -e $work/synced ]] || "$exercise" check "$work/a" "$work/synced"
        rm -f "$work/synced" "$work"/a/name-* "$work"/a/log-*
        "$exercise" log "$work/a" "$work/synced" $round & pid=$!
        sleep "0.$((RANDOM % 9 + 1))"
        kill_host a
        wait $pid || true
    done
    up a
    "$exercise" check "$work/a" "$work/synced"
    down a
    clean
}

another_host_recovers_the_dead() {
    fresh 1G --profile fast
    rm -f "$work/synced"
    up a
    up b
    "$exercise" log "$work/b" "$work/synced" 9 & pid=$!
    sleep 1
    kill_host b
    wait $pid || true
    timeout 60 "$exercise" check "$work/a" "$work/synced"
    grep -q recovered "$work/a.log"
    down a
    clean
}

a_guest_disk_is_written_by_one_host() {
    fresh
    up a
    up b
    mkdir "$work/a/vms/vm"
    dd if=/dev/urandom of="$work/a/vms/vm/disk" bs=1M count=4 status=none
    call a '{"id":1,"call":"guest.prepare","args":{"name":"vm","uuid":"6a1b8e1c-0b43-4a71-8f57-0a31a2f20d77","disks":["disk"]}}'
    call a '{"id":1,"call":"guest.take","args":{"name":"vm"}}'
    fails dd if=/dev/zero of="$work/b/vms/vm/disk" bs=4k count=1 conv=notrunc 2>"$work/dd"
    grep -q busy "$work/dd"
    fails cp "$work/b/vms/vm/disk" "$work/stale" 2>"$work/cp"
    grep -q busy "$work/cp"
    cmp -n 4096 "$work/a/vms/vm/disk" <(dd if="$work/b/vms/vm/disk" bs=4k count=1 status=none)
    call a "{\"id\":1,\"call\":\"guest.grant\",\"args\":{\"name\":\"vm\",\"to\":\"$(id_of b)\"}}"
    call b '{"id":1,"call":"guest.accept","args":{"name":"vm"}}'
    dd if=/dev/zero of="$work/b/vms/vm/disk" bs=4k count=1 conv=notrunc,fsync status=none
    fails dd if=/dev/zero of="$work/a/vms/vm/disk" bs=4k count=1 conv=notrunc 2>/dev/null
    call b '{"id":1,"call":"guest.release","args":{"name":"vm"}}'
    cmp "$work/a/vms/vm/disk" "$work/b/vms/vm/disk"
    down a
    down b
    clean
}

# "Heard" after "silent" must not be overtaken by it: each call is answered before the next one is begun.
words_of_the_network_come_in_order() {
    local i silent
    fresh
    up a
    for ((i = 1; i <= 500; i++)); do
        silent=$([[ $((i % 2)) == 1 ]] && echo true || echo false)
        echo "{\"id\":$i,\"call\":\"network\",\"args\":{\"host_uuid\":\"$(id_of b)\",\"silent\":$silent}}"
    done >"$work/words"
    timeout 20 socat -t 5 - "UNIX:$work/run/a.sock" <"$work/words" >"$work/answers"
    grep -o '"id":[0-9]*' "$work/answers" | cut -d: -f2 >"$work/ids"
    seq 500 | cmp - "$work/ids"
    fails grep error "$work/answers"
    down a
    clean
}

# Sends $2 to host $1's daemon; fails if it answers with an error.
call() {
    echo "$2" | timeout 20 socat -t 20 - "UNIX:$work/run/$1.sock" >"$work/answer"
    cat "$work/answer"
    grep -q '"result"' "$work/answer"
}

killed_by_a_signal_it_unmounts() {
    fresh
    up a
    echo x >"$work/a/f"
    kill "$(<"$work/a.pid")"
    wait_gone a
    fails mountpoint -q "$work/a"
    clean
}

read_only_writes_nothing() {
    fresh
    up a
    echo x >"$work/a/f"
    down a
    before=$(image_sum "$lun")
    up a ro
    [[ $(<"$work/a/f") == x ]]
    fails touch "$work/a/g" 2>/dev/null
    fails rm "$work/a/f" 2>/dev/null
    down a
    [[ $before == "$(image_sum "$lun")" ]]
}

# Mounting must fail with exit code $1 and a message that has $2; $3: more options.  The LUN stays as it is.
refused() {
    local rc=0 before
    before=$(image_sum "$lun")
    timeout 60 "$mount" "$lun" "$work/a" -o "host=a,hostid=$(id_of a),ctl=$work/run/a.sock,${3:-nosuid}" 2>"$work/message" || rc=$?
    cat "$work/message"
    [[ $rc == "$1" ]]
    grep -qi "$2" "$work/message"
    [[ $before == "$(image_sum "$lun")" ]]
    fails mountpoint -q "$work/a"
}

bad_input_is_refused() {
    fresh
    refused 1 "unknown option" bogus=1
    refused 32 "not valid" hostid=nonsense
    "$exercise" super "$lun" version && refused 32 version
    fresh && "$exercise" super "$lun" incompat && refused 32 feature
    fresh && "$exercise" super "$lun" ro_compat && refused 32 "feature" && refused 32 "feature" nodev
    fresh && "$exercise" super "$lun" crc && refused 32 "checksum"
    fresh && truncate -s 100M "$lun" && refused 32 "shrunk"
    fresh && truncate -s 1500K "$lun" && refused 32 "."
    fresh && dd if=/dev/zero of="$lun" bs=1M count=8 conv=notrunc status=none && refused 32 "."
    fresh 1G --zone red && refused 32 "zone red" zone=blue && refused 32 "zone red" zone=
    rm "$lun" && refused 32 "no such file"
    truncate -s 64M "$lun" && refused 32 "."
}

right_zone_and_ro_feature_mount() {
    fresh 1G --zone red
    up a zone=blue,zone=red
    down a
    fresh
    "$exercise" super "$lun" ro_compat
    up a ro
    down a
}

# Succeeds if the command ends with code $1.
ends_with() {
    local want=$1 rc=0
    shift
    "$@" || rc=$?
    [[ $rc == "$want" ]] || { echo "$*: code $rc, not $want"; return 1; }
}

garbage() { dd if=/dev/urandom of="$lun" bs=4096 count=1 seek="$1" conv=notrunc status=none; }

# scrub CODE WORDS OPTION...: "botella volume scrub" must end with CODE and say WORDS.
scrub() {
    local code=$1 words=$2
    shift 2
    ends_with "$code" "$builddir/cli/botella" volume scrub test --root "$work" "$@" | tee "$work/scrubbed"
    grep -qF -- "$words" "$work/scrubbed"
}

scrubbing_finds_damage_while_mounted() {
    fresh
    mkdir -p "$work/run/botella"
    up a "ctl=$work/run/botella/volume-test.sock"
    echo data >"$work/a/file"
    scrub 0 "none is damaged" --rate 1000
    dd if="$lun" of="$work/super" bs=4096 skip=1536 count=1 status=none
    truncate -s 256M "$work/other"
    "$builddir/mkfs.botella" -qf "$work/other"
    # No host overwrites the superblock of another volume.
    dd if="$work/other" of="$lun" bs=4096 count=1 skip=1536 seek=1536 conv=notrunc status=none
    scrub 1 "1536  superblock"
    scrub 1 '"block": 1536' --json
    "$builddir/cli/botella" volume show test --root "$work" | tee "$work/shown"
    grep -q "^Scrubbed: .* 1 damaged" "$work/shown"
    dd if="$work/super" of="$lun" bs=4096 seek=1536 conv=notrunc status=none
    scrub 0 "none is damaged"
    down a
    clean
}

repair_refuses_a_mounted_volume() {
    fresh
    up a
    ends_with 8 "$fsck" -y "$lun"
    echo data >"$work/a/file"
    down a
    clean
}

repair_brings_home_what_a_dead_host_left() {
    fresh
    up a
    echo data >"$work/a/file"
    sync "$work/a/file"
    kill_host a
    garbage 256                 # the first copy of the superblock; most else is in the journal
    ends_with 4 "$fsck" -n "$lun"
    ends_with 1 "$fsck" -p "$lun"
    clean
    up b
    [[ $(<"$work/b/file") == data ]]
    down b
}

# Block of the lock of the group that inode $1 is in.
group_lock_of() {
    local blocks
    blocks=$(("$("$builddir/cli/botella" volume debug "$lun" SUPER | sed -n 's/^group_clusters: //p')" * 16))
    echo $((2048 + ($1 - 2048) / blocks * blocks))
}

repair_replays_although_a_lock_is_damaged() {
    fresh
    up a
    echo data >"$work/a/file"
    sync "$work/a/file"
    inode=$(stat -c %i "$work/a/file")
    kill_host a
    garbage "$(group_lock_of "$inode")"         # the journal names it: the file's place was taken under it
    ends_with 1 "$fsck" -p "$lun"               # the group's blocks show that the journal is newer
    clean
    up b
    [[ $(<"$work/b/file") == data ]]
    down b
}

repair_goes_on_with_half_a_journal() {
    fresh
    up a
    for name in one two three; do
        echo data >"$work/a/$name"
        sync "$work/a/$name"
    done
    kill_host a
    journal=$("$builddir/cli/botella" volume debug "$lun" SLOT 0 | sed -n 's/.*journal_offset: //p')
    twin=$(grep -a -b -o -m 1 VMjt "$lun" | sed -n '1s/:.*//p')
    for block in {2..40}; do                    # behind the anchor and the first commit
        garbage $((journal / 4096 + block))
        garbage $((twin / 4096 + block))
    done
    "$fsck" -n "$lun" | tee "$work/fsck" || true
    grep -q "^error: journal-damaged" "$work/fsck"
    ends_with 8 "$fsck" -p "$lun"
    ends_with 1 "$fsck" -y "$lun"
    clean
    up b
    down b
}

repair_restores_an_inode_from_its_mirror() {
    fresh
    up a
    echo data >"$work/a/file"
    inode=$(stat -c %i "$work/a/file")
    down a
    garbage $((inode + 1))
    ends_with 1 "$fsck" -p "$lun"
    clean
    up a
    [[ $(<"$work/a/file") == data ]]
    down a
}

repair_asks_before_something_is_lost() {
    fresh 1G --disable metadata-mirror
    up a
    echo data >"$work/a/file"
    inode=$(stat -c %i "$work/a/file")
    down a
    garbage $((inode + 1))
    ends_with 4 "$fsck" -p "$lun"
    ends_with 1 "$fsck" -y "$lun" | tee "$work/fsck"
    grep -q "^loss: inode: inode $inode is lost" "$work/fsck"
    clean
    up a
    fails test -e "$work/a/file"
    [[ -d $work/a/vms ]]
    down a
}

try mounts_and_unmounts
try mount_8_helper_goes_to_the_background
try random_io_against_a_model
try random_io_with_clusters_of_16_KiB
try unaligned_direct_io_is_refused
try two_hosts_in_one_directory
try no_host_is_shut_out_of_a_directory
try one_host_reads_what_the_other_wrote
try programs_of_two_hosts_lock_a_file
try programs_of_two_hosts_lock_bytes
try forced_unmount_ends_those_that_wait
try unmounted_while_a_guest_is_cloned
try thin_and_full
try unlinked_file_stays_while_open
try killed_with_an_unlinked_file_open
try killed_at_random_points
try another_host_recovers_the_dead
try a_guest_disk_is_written_by_one_host
try words_of_the_network_come_in_order
try killed_by_a_signal_it_unmounts
try read_only_writes_nothing
try bad_input_is_refused
try right_zone_and_ro_feature_mount
try scrubbing_finds_damage_while_mounted
try repair_refuses_a_mounted_volume
try repair_brings_home_what_a_dead_host_left
try repair_replays_although_a_lock_is_damaged
try repair_goes_on_with_half_a_journal
try repair_restores_an_inode_from_its_mirror
try repair_asks_before_something_is_lost
echo "1..$tests"
exit $failed
