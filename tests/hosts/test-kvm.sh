#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# ./setup check --kvm: the packages on two emulated AMD machines, whose kernels provide KVM.  A
# Linux guest with the CPU of a Windows guest writes numbered records to a vhost-user disk, through
# a snapshot, a migration and a failover.  Then tests/hosts/memory.sh.
# shellcheck disable=SC2317 # functions that are called by name
# shellcheck source=tests/hosts/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/hosts/memory.sh
. "$srcdir/tests/hosts/memory.sh"

machine_cpu=(-cpu 'EPYC,+svm,+npt,+vgif')
home=$VOLUME/vms/web
kernel_options="console=ttyS0 quiet no_timer_check panic=-1 no_timer_check norandmaps $GUEST_FRUGAL"

# The lab's guest, with a shell script before its init.
make_boot_files() {
    local root=$LAB_DIR/guest/more
    guest_image_make "$LAB_DIR/guest"
    install -D "$(command -v busybox)" "$root/bin/busybox"
    put /start 755 <<'END'
#!/bin/busybox sh
busybox dmesg | busybox grep -E 'Hypervisor detected|Switched to clocksource'
exec /init
END
    memory_add_init
    (cd "$root" && find . | cpio --quiet -o -H newc -R 0:0 | gzip -1) >>"$LAB_DIR/guest/initrd.gz"
    tar -C "$LAB_DIR/guest" -c vmlinuz initrd.gz | machine_ssh m1 "tar -C $VOLUME -x"
}

make_cluster() {
    two_machines --array uml
    both require_kvm
    guide m1 'mkfs.botella'
    both mount_on
    both sees_both
    both follow_console
    make_boot_files
}

# writes_on HOST: with KVM, vhost-user and vhost-net, and it answers on the network.
writes_on() {
    local files word
    until_true 600 "records on $1" slowly passed "$1" $(($(last_of_all) + 5))
    at "$1" 'botella show web --json' >"$LAB_DIR/web.json"
    jq -e '.process.accel == "kvm"' "$LAB_DIR/web.json" >/dev/null || test_fail "not with KVM"
    files=$(at "$1" "cd /proc/$(jq .process.pid "$LAB_DIR/web.json") && ls -l fd && cat cmdline" |
        tr '\0' ' ')
    for word in anon_inode:kvm-vcpu /dev/vhost-net vhost-user-blk enforce=on \
        hv-{relaxed,vapic,time,vpindex,synic,stimer,tlbflush,ipi,runtime,frequencies}=on; do
        [[ $files == *"$word"* ]] || test_fail "QEMU on $1 has no $word: $files"
    done
    lab_net_on net ping -q -c 1 -w 60 "$GUEST_IP" >/dev/null || test_fail "no answer to ping"
}

boots_on() {
    local line
    writes_on "$1"
    [[ $(boot_id "$1") != "${boot:-}" ]] || test_fail "the guest has not booted"
    boot=$(boot_id "$1")
    for line in 'Hypervisor detected: Microsoft Hyper-V' 'Switched to clocksource hyperv'; do
        grep -aq "$line" "$(console "$1")" || test_fail "the guest does not say: $line"
    done
}

# Linux uses the Hyper-V interface, as Windows does, only if it does not see KVM's own.
start_the_guest() {
    local model
    at m1 "botella create web os=windows-2022 memory=160M --disk 32M disk.0.bus=virtio-blk \
        disk.0.backend=vhost-user nic.0.network=br0 nic.0.model=virtio-net \
        'qemu.args=-global x86_64-cpu.kvm=off' \
        boot.kernel=$VOLUME/vmlinuz boot.initrd=$VOLUME/initrd.gz \
        'boot.append=$kernel_options rdinit=/start guest.ip=$GUEST_IP guest.pause_ms=1000' &&
        botella start web"
    boots_on m1
    model=$(jq -r .process.cpu_model "$LAB_DIR/web.json")
    test_say "CPU model $model"
    [[ $model == EPYC* || $model == *+avx2* ]] || test_fail "not the best model of these hosts"
}

take_a_snapshot() {
    before_snapshot=$(last_of_all)
    at m1 'botella snapshot create web monday'
    writes_on m1
    after_snapshot=$(last_of_all)
}

migrate() {
    at m1 'botella migrate web m2'
    writes_on m2
    [[ $(boot_id m2) == "$boot" ]] || test_fail "the guest has rebooted"
}

fail_over() {
    until_true 120 "a failover plan" is_protected m2
    machine_off m2
    boots_on m1
}

check_the_records() {
    local count printed lost
    at m1 'botella stop web'
    count=$(at m1 "cat $home/.snapshots/monday/disk0.img" | stored_records | wc -l)
    ((count > before_snapshot && count <= after_snapshot)) ||
        test_fail "the snapshot has $count records, not $before_snapshot to $after_snapshot"
    printed=$(records "$(console m1)" "$(console m2)" | sort)
    lost=$(at m1 "cat $home/disk0.img" | stored_records | sort | comm -13 - <(echo "$printed"))
    [[ -z $lost ]] || test_fail "lost, or acknowledged twice: $lost"
    test_say "$(wc -l <<<"$printed") acknowledged records are on the disk"
}

measure_memory() { memory_measure m1 "$kernel_options"; }

check_the_volume() {
    at m1 "umount $VOLUME"
    until_true 120 "a clean fsck.botella" slowly at m1 "fsck.botella $(array_source)"
    machine_hang_up m1
}

for step in make_cluster start_the_guest take_a_snapshot migrate fail_over check_the_records \
    measure_memory check_the_volume; do
    test_say "${step//_/ }"
    $step
done
