#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Linux sees each change, and has the same machine after a migration and after a failover.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/linux.sh"
source "$srcdir/tests/devices/common.sh"
cluster bottle a b
volume one a b --size 1G
volume two a b --size 1G
web=$dir/a/one/vms/web

# Its init prints: "has SECTORS-OF-EACH-DISK / NICS / CPUS / MIB / BOOT."
make_guest() {
    local root=$dir/initramfs module kver
    kver=$(kernel_version)
    mkdir -p "$root"/{bin,sys,proc,modules}
    cp "$(command -v busybox)" "$root/bin/"
    while read -r module; do
        cp "$module" "$root/modules/"
        basename "$module" >>"$root/modules/order"
    done < <(kernel_module_files "$kver" virtio_pci virtio_blk virtio_net virtio_scsi sd_mod)
    cat >"$root/init" <<'INIT'
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t sysfs sys /sys
mount -t proc proc /proc
for module in $(cat /modules/order); do insmod /modules/$module; done
# Newer kernels reserve CPUs for hot-add only under a hypervisor that they know, which TCG is not.
cpus() {
    if grep -qx 0-3 /sys/devices/system/cpu/possible; then
        grep -c ^processor /proc/cpuinfo
    else
        cat /sys/bus/acpi/devices/LNXCPU:*/status | grep -cx 15
    fi
}
while sleep 0.5; do
    for cpu in /sys/devices/system/cpu/cpu*/online; do echo 1 >$cpu; done 2>/dev/null
    echo has $(cat /sys/block/[sv]d*/size | sort -n) / $(ls /sys/class/net | grep -c eth) / \
        $(cpus) / \
        $(($(ls /sys/devices/system/memory | grep -c ^memory) * 128)) / \
        $(cat /proc/sys/kernel/random/boot_id).
done
INIT
    chmod +x "$root/init"
    (cd "$root" && find . | cpio --quiet -o -H newc -R 0:0) >"$web/initrd"
    cp "$LAB_CACHE/kernel/boot/vmlinuz-$kver" "$web/vmlinuz"
}
last_line() { grep -a '^has .*\.' "$dir/$1/var/lib/botella/log/web.console.log" | tail -n 1; }
says() { [[ $(last_line "$1") == "has $2 / "* ]]; }
# sees HOST WHAT
sees() { wait_until says "$@"; }
boot_on() { last_line "$1" | awk '{ print $NF }'; }

expect 0 "" a create web --volume one memory=256M memory.max=1G cpu.max=4 boot.kernel=vmlinuz \
    "boot.append=console=ttyS0 quiet no_timer_check memhp_default_state=offline" \
    boot.initrd=initrd cdrom.0.file=a.iso --disk 1M
make_guest
head -c 6K /dev/urandom | tee "$web/a.iso" >"$web/b.iso"
expect 0 "" a start web
sees a "2048 / 0 / 1 / 256"
boot=$(boot_on a)

echo "# added from the other host"
applies live b disk add web 2M
applies live b disk add web 3M --bus scsi --on two
applies live b disk add web 4M
applies live b disk grow web 0 +4M
applies live b nic add web br0
applies live b nic add web br1
applies live b resize web --memory 512M --cpus 2
applies live b cdrom insert web b.iso
sees a "4096 6144 8192 10240 / 2 / 2 / 512"

echo "# removed"
applies live b disk remove web 1 --delete --timeout 240
applies live b nic remove web 0 --timeout 240
sees a "6144 8192 10240 / 1 / 2 / 512"

echo "# a restarted botellad knows the machine, and migrates it"
kill_hard a
start_daemon a
wait_until has_field .state running
wait_until knows_mounts a 4
is "$(shown '.nics[0] | [.number, has("interface")]')" '[1,true]'
expect 0 "" a migrate web b
sees b "6144 8192 10240 / 1 / 2 / 512"
is "$(boot_on b)" "$boot"

echo "# a device that the guest releases late"
applies live a resize web --memory 640M --cpus 3
applies live a disk grow web 2 6M
expect 0 "" a pause web
applies pending a disk remove web 3 --timeout 0
is "$(shown '.pending[0].key')" disk.3
expect 0 "" a resume web
wait_until has_field .pending "[]"
sees b "10240 12288 / 1 / 3 / 640"
expect 0 "" a migrate web a
sees a "10240 12288 / 1 / 3 / 640"
is "$(boot_on a)" "$boot"

echo "# failover starts it with what was applied, not with what is pending"
applies live a disk add web 7M
applies pending a resize web --memory 256M
power_off a
sees b "10240 12288 14336 / 1 / 3 / 640"
told_failover b web
[[ $(boot_on b) != "$boot" ]] || fail "it has not booted"

echo "# backend = auto: without memory hot-add, mount.botella serves the virtio disks"
# shellcheck disable=SC2034 # for field
asked=b
is "$(shown '.disks[0] | "\(.backend | tojson) \(.backend_reason | test("hot-add"))"')" \
    '"file" true'
expect 0 "" b stop web
expect 0 "" b set web memory.max=
expect 0 "" b start web
is "$(shown '"\([.disks[].backend]) \(.pending)"')" '["vhost-user","vhost-user","file"] []'
sees b "10240 12288 14336 / 1 / 3 / 256"
applies live b disk grow web 0 8M
sees b "12288 14336 16384 / 1 / 3 / 256"
expect 0 "" b pause web
applies live b disk grow web 0 9M
expect 0 "" b resume web
sees b "12288 14336 18432 / 1 / 3 / 256"
applies live b disk remove web 1 --delete --timeout 240
applies live b disk add web 1M
sees b "2048 12288 18432 / 1 / 3 / 256"
is "$(shown '[.disks[].backend]')" '["vhost-user","file","file"]'
applies live b disk move web 0 two
applies live b disk grow web 0 10M
sees b "2048 12288 20480 / 1 / 3 / 256"
