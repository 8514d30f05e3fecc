#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# On a slow array, a host that uses a lock without a pause must still let another host have it.
# The busy host has the lower slot, which wins each tie between intents.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
: "${builddir:?}"
# shellcheck source=tests/lun/targets.sh
. "$(dirname "$0")/../lun/targets.sh"

[[ $(id -u) == 0 && -c /dev/fuse ]] || skip "needs root and /dev/fuse"
if [[ -z ${BOTELLA_TEST_MOUNT-} ]]; then
    BOTELLA_TEST_MOUNT=1 exec unshare --mount --propagation private "$0"
fi

targets_begin
trap 'umount -icl "$dir"/{a,b} 2>/dev/null || :; targets_end' EXIT
target_lio 1G
url=iscsi://127.0.0.1:$lio_port/$target_iqn/0

mount_slowly() {
    local id=0000000$1-0000-4000-8000-000000000000
    mkdir -p "$dir/$1" "$dir/run-$1"
    "$builddir/mount.botella" "$url" "$dir/$1" -F \
        -o "host=$1,hostid=$id,run-dir=$dir/run-$1,debug-filter=delay:100:any" &
    target_pids+=("$!")
    wait_for 120 mountpoint -q "$dir/$1"
}

# take_turns HOST ROUNDS: ends early when $dir/stop exists.
take_turns() {
    timeout 300 python3 - "$dir" "$1" "$2" <<'PYTHON'
import fcntl, os, sys, time
folder, host, rounds = sys.argv[1], sys.argv[2], int(sys.argv[3])
fd = os.open(f"{folder}/{host}/file", os.O_RDWR | os.O_CREAT)
for _ in range(rounds):
    if os.path.exists(f"{folder}/stop"):
        break
    fcntl.flock(fd, fcntl.LOCK_EX)
    os.pwrite(fd, b"x" * 4096, 0)
    time.sleep(0.02)
    fcntl.flock(fd, fcntl.LOCK_UN)
    with open(f"{folder}/rounds", "a") as log:
        log.write(host)
PYTHON
}

rounds_of_a() { tr -cd a <"$dir/rounds" | wc -c; }
a_is_beyond() { (($(rounds_of_a) > $1)); }

for method in ${CASES:-intent caw}; do
    "$builddir/mkfs.botella" -q -ff -L slow --slots 2 --lockop "$method" "$url"
    mount_slowly a
    mount_slowly b

    rm -f "$dir/stop"
    : >"$dir/rounds"
    take_turns a 100000 &
    busy=$!

    for turn in 1 2 3 4; do
        wait_for 120 a_is_beyond $(($(rounds_of_a) + 2))
        before=$(rounds_of_a)
        take_turns b 1
        overtaken=$(($(rounds_of_a) - before))
        echo "# locks by $method, turn $turn: b was overtaken $overtaken times"
        ((overtaken <= 40))
    done

    touch "$dir/stop"
    wait $busy
    umount "$dir"/{a,b}
    wait "${target_pids[@]: -2}"
done
