#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# With the options of a live move, this QEMU's mirror job keeps a guest write that is in flight
# while the job starts.  Delays order the requests: zeroing, if any, ends before that write, and the
# background copy reaches the target last.
set -euo pipefail
# shellcheck source=tests/cli/common.sh
source "$(dirname "$0")/../cli/common.sh"
need nbdkit jq qemu-system-x86_64

option() { sed -n "s/^#define $1 //p" "${srcdir:?}/hypervisor/qemu/qmp_command.c"; }
qmp() { jq -nc "{execute: \"$1\", arguments: {${2:-}}}" >&3; }
io() { qmp human-monitor-command "\"command-line\": \"qemu-io disk \\\"$1\\\"\""; }

begin mirror-race
cd "$dir"
head -c 65536 /dev/zero | tr '\0' o >source.img
truncate -s 64K target.img
nbdkit -f -U target.sock -P target.pid eval thread_model='echo parallel' get_size='echo 65536' \
    pread='exit 1' zero='sleep 1' trim=: flush=: pwrite="[ \$3 = 4096 ] || sleep 3
        dd of='$dir/target.img' seek=\$4 oflag=seek_bytes conv=notrunc status=none" &
running["target"]=$!
wait_until test -s target.pid

mkfifo commands
exec 3<>commands
target=file.driver=nbd,file.server.type=unix,file.server.path=target.sock
# A guest's device keeps its image open for writing.  This disk has no device, so by default QEMU
# would reopen the image for the first write, and close the descriptor that the mirror is reading.
stdbuf -oL qemu-system-x86_64 -M none -nodefaults -display none -qmp stdio \
    -drive if=none,id=disk,format=raw,auto-read-only=off,file=blkdebug::source.img \
    -blockdev "driver=raw,node-name=copy,discard=unmap,$target" <commands &>qemu.log &
running["qemu"]=$!
qmp qmp_capabilities
io "break write_aio held"
qmp blockdev-mirror "device: \"disk\", target: \"copy\", sync: $(option MIRROR_SYNC),
    \"copy-mode\": $(option MIRROR_COPY_MODE)"
io "aio_write -P 120 4096 4096"
wait_until grep -q Suspended qemu.log
sleep 2
io "resume held"
wait_until grep -q BLOCK_JOB_READY qemu.log
wait_until grep -q x source.img
qmp block-job-cancel 'device: "disk"'
wait_until grep -q BLOCK_JOB_COMPLETED qemu.log
cmp source.img target.img || fail "the mirror has lost a write"
