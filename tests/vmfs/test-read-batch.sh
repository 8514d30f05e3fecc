#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A read batch checks each directory once, and only its own thread sees older names.  A scan of a
# directory checks each file once.
# shellcheck disable=SC2317 # try calls the functions
: "${builddir:?}"

# on_b PYTHON: runs it with the mount points a and b, and begin() and end() for a batch on b.
on_b() {
    up a
    up b "debug-filter=trace:$work/trace"
    mkdir -p "$work/a/one/two"
    echo old >"$work/a/one/two/file"
    python3 - "$work" <<PYTHON
import os, subprocess, sys
a, b = (sys.argv[1] + name for name in ("/a/one/two/", "/b/one/two/"))
def begin(): os.getxattr(sys.argv[1] + "/b", "trusted.botella.batch-begin")
def end(): os.getxattr(sys.argv[1] + "/b", "trusted.botella.batch-end")
def commands(): return len(open(sys.argv[1] + "/trace").readlines())
os.stat(b + "file")
$1
PYTHON
}

a_batch_saves_round_trips() {
    on_b '
def cost():
    before = commands()
    for _ in range(3): os.stat(b + "file")
    return commands() - before
alone = cost()
begin()
batched = cost()
assert 4 <= batched < alone / 2, (batched, alone)'
}

only_the_batch_is_behind() {
    on_b '
begin()
assert not os.path.exists(b + "new")
os.mkdir(a + "new")
assert not os.path.exists(b + "new")
subprocess.run(["test", "-d", b + "new"], check=True)
os.mkdir(a + "newer")
begin()
assert os.path.exists(b + "newer")
os.mkdir(a + "newest")
end()
assert os.path.exists(b + "newest")'
}

a_replaced_file_is_found() {
    on_b '
begin()
os.stat(b + "file")
with open(a + "next", "w") as file: file.write("new")
os.rename(a + "next", a + "file")
assert open(b + "file").read() == "new"'
}

# A busy machine makes the scan pause, so it is repeated until one was undisturbed.
a_scan_saves_round_trips() {
    on_b '
for n in range(200): open(a + "file%d" % n, "w").close()
subprocess.run(["umount", sys.argv[1] + "/a"], check=True)
def cost(names):
    before = commands()
    for name in names: os.stat(b + name)
    return commands() - before
cost(os.listdir(b))
assert cost(sorted(os.listdir(b))) >= 400
assert any(cost(os.listdir(b)) < 300 for _ in range(300))'
}

a_scan_sees_earlier_changes() {
    on_b '
import time
for n in range(100): open(a + "file%d" % n, "w").close()
subprocess.run(["umount", sys.argv[1] + "/a"], check=True)
subprocess.run(["mount", "-t", "botella", sys.argv[1] + "/lun", sys.argv[1] + "/a", "-o",
    "host=a,hostid=0000000a-0000-4000-8000-000000000000,run-dir=%s/run" % sys.argv[1]], check=True)
names = os.listdir(b)
for round, (changed, pause) in enumerate([(41, 0.005), (39, 0)], 1):
    for name in names[:41]: os.stat(b + name)
    os.utime(a + names[changed], (round, round))
    time.sleep(pause)
    assert os.stat(b + names[changed]).st_mtime == round'
}

any_file_tells_a_slow_arrays_latency() {
    up a debug-filter=delay:12:any
    timeout 60 python3 - "$work/a/file" <<'PYTHON'
import os, sys, time
fd = os.open(sys.argv[1], os.O_CREAT)
while int(os.getxattr(fd, "trusted.botella.latency-ms")) < 12: time.sleep(0.1)
PYTHON
}

all_tests() {
    try any_file_tells_a_slow_arrays_latency
    try a_batch_saves_round_trips
    try only_the_batch_is_behind
    try a_replaced_file_is_found
    try a_scan_saves_round_trips
    try a_scan_sees_earlier_changes
}

# shellcheck source=tests/vmfs/mounts.sh
. "${srcdir:?}/tests/vmfs/mounts.sh"
