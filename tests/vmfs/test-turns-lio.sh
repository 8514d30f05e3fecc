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

# take_turns HOST: a goes on until $dir/stop exists.  b takes four turns, and counts how often a
# overtakes it: about ten times, until its request has arrived.
take_turns() {
    timeout 400 python3 - "$dir" "$1" <<'PYTHON'
import fcntl, os, sys, time
folder, host = sys.argv[1:]
fd = os.open(f"{folder}/{host}/file", os.O_RDWR | os.O_CREAT)

def rounds_of_a():
    return os.path.getsize(f"{folder}/rounds")

def use_lock():
    before = rounds_of_a()
    fcntl.flock(fd, fcntl.LOCK_EX)
    overtaken = rounds_of_a() - before
    os.pwrite(fd, b"x" * 4096, 0)
    time.sleep(0.02)
    fcntl.flock(fd, fcntl.LOCK_UN)
    return overtaken

while host == "a" and not os.path.exists(f"{folder}/stop"):
    use_lock()
    with open(f"{folder}/rounds", "a") as rounds:
        rounds.write("a")

for _ in range(4 if host == "b" else 0):
    enough = rounds_of_a() + 3
    while rounds_of_a() < enough:
        time.sleep(0.1)
    overtaken = use_lock()
    print(f"# b was overtaken {overtaken} times", flush=True)
    assert overtaken <= 40
PYTHON
}

for method in ${CASES:-intent caw}; do
    echo "# locks by $method"
    "$builddir/mkfs.botella" -q -ff -L slow --slots 2 --lockop "$method" "$url"
    mount_slowly a
    mount_slowly b

    rm -f "$dir/stop"
    : >"$dir/rounds"
    take_turns a &
    busy=$!
    wait_for 120 test -s "$dir/rounds"
    take_turns b
    touch "$dir/stop"
    wait $busy

    umount "$dir"/{a,b}
    wait "${target_pids[@]: -2}"
done
