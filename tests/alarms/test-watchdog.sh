#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The watchdog of mount.botella, with the kernel's softdog driver in an emulated machine.
# shellcheck disable=SC2154,SC2034 # variables of common.sh and lib.sh
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
. "$here/../cli/common.sh"
need qemu-system-x86_64 busybox cpio depmod
LAB_CACHE=${LAB_CACHE:-/var/cache/botella}
lab_die() { skip "$*"; }
lab_say() { echo "# $*"; }
# shellcheck source=/dev/null
. "$here/../../lab/kernel.sh"
kernel_fetch || skip "needs Debian's cloud kernel"
begin watchdog

root=$dir/machine
mkdir -p "$root"/{bin,modules,t,lib,lib64}
cp "$(command -v busybox)" "$root/bin/"
kernel_module_files "$(kernel_version)" softdog fuse | while read -r module; do
    cp "$module" "$root/modules/"
    basename "$module" >>"$root/modules/order"
done
cp "$builddir"/{mkfs.botella,mount.botella,botella-watchdog} "$root/t/"
copy_libraries "$root" "$root"/t/*
install -m 755 "$here/watchdog-init.sh" "$root/init"
(cd "$root" && find . | cpio --quiet -o -H newc -R 0:0) >"$dir/machine.cpio"

# With -icount its clocks follow its instructions, so the load of this machine does not matter.
qemu-system-x86_64 -machine q35 -accel tcg -icount shift=1,sleep=off -rtc clock=vm -cpu max \
    -m 1024 -nodefaults -no-user-config -display none -no-reboot -initrd "$dir/machine.cpio" \
    -kernel "$LAB_CACHE/kernel/boot/vmlinuz-$(kernel_version)" -serial "file:$dir/serial.log" \
    -append "console=ttyS0 quiet no_timer_check panic=-1 mitigations=off" </dev/null &
running[qemu]=$!
wait "${running[qemu]}"
unset 'running[qemu]'

tr -d '\r' <"$dir/serial.log" | tee "$dir/output"
! grep -q ^FAILED "$dir/output" || fail "a check has failed"
[[ $(grep -c ^PASSED "$dir/output") == 22 ]] || fail "the machine was reset too early"
grep -q "softdog: Initiating system reboot" "$dir/output" || fail "the machine was not reset"
# Profile fast: the lease is 6 s, and other hosts may recover 13.5 s after the last heartbeat.
stalled=$(grep -c ^STALLED "$dir/output")
((stalled >= 6 && stalled <= 12)) || fail "reset after $stalled s"
