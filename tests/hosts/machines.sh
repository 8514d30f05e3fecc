# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the variables of tests/lab/common.sh and lab/lib.sh
# Emulated Debian machines with systemd and Debian's kernel, on the lab's networks.

# shellcheck source=tests/hosts/disk.sh
. "$srcdir/tests/hosts/disk.sh"
declare -A machine_pid
machine_more_nets=() # such as lan2, a second NIC on that network
machine_cpu=(-cpu Westmere)
# With norandmaps, the emulator reuses its translation of a library in the next process.
machine_cmdline() {
    echo console=ttyS0 quiet net.ifnames=0 mitigations=off audit=0 apparmor=0 cryptomgr.notests \
        no_timer_check init_on_alloc=0 norandmaps "systemd.hostname=$1" \
        "systemd.machine_id=$(printf %032d "${1#m}")"
}

# machine_on NAME: its disk survives machine_off, with what the machine has flushed.
machine_on() {
    local disk=$LAB_DATA/$1.qcow2
    [[ -e $disk ]] || qemu-img create -q -f qcow2 -b "$machines/root.img" -F raw "$disk"
    machine_start "$1" -drive "file=$disk,if=virtio,cache=unsafe" \
        -kernel "$machines/vmlinuz" -initrd "$machines/initrd" -append "$(machine_cmdline "$1")"
}

# machine_start NAME QEMU-ARGUMENT...: without a disk of its own.
machine_start() {
    local n=${1#m} net nics=() i=0
    for net in lan san "${machine_more_nets[@]}"; do
        if lab_net_on net ip tuntap add "$1-$net" mode tap 2>/dev/null; then
            lab_net_on net ip link set "$1-$net" master "btl-${net%2}" up
        fi
        nics+=(-netdev "tap,id=$net,ifname=$1-$net,script=no,downscript=no"
            -device "virtio-net-pci,netdev=$net,romfile=,mac=52:54:00:77:0$((i++)):0$n")
    done
    lab_spawn net "$LAB_DIR/$1.qemu.log" qemu-system-x86_64 -name "machine-$1" -machine q35 \
        -accel tcg "${machine_cpu[@]}" -smp 1,maxcpus=2 -m 1536 -nodefaults -display none \
        "${@:2}" -device virtio-rng-pci "${nics[@]}" \
        -chardev "file,id=log,path=$LAB_DIR/$1.console.log,append=on" -serial chardev:log
    until_true 30 "QEMU of $1" machine_find "$1"
}

machine_find() { machine_pid[$1]=$(pid_of net "machine-$1") && [[ ${machine_pid[$1]} ]]; }

machine_off() {
    machine_find "$1" # machine_on may have seen only the process that starts QEMU
    # shellcheck disable=SC2086 # may include the shell that has started it
    kill -9 ${machine_pid[$1]}
    until_true 30 "the end of $1" gone net "machine-$1"
    machine_hang_up "$1"
}

machine_ssh() {
    lab_net_on net timeout "${ssh_seconds:-900}" ssh -F none -i "$machines/key" \
        -o BatchMode=yes -o LogLevel=ERROR \
        -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ConnectTimeout=30 \
        -o ControlMaster=auto -o ControlPersist=10m -o "ControlPath=$LAB_DIR/$1.ssh" \
        -o ServerAliveInterval=15 "${@:3}" "root@$(machine_address "$1")" "$2"
}
machine_hang_up() { machine_ssh "$1" '' -O exit 2>/dev/null || :; }

# at NAME COMMAND: in a shell there.
at() { machine_ssh "$1" "$2" -n; }
machine_is_up() { at "$1" true 2>/dev/null || { sleep 2 && false; }; }
