# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the variables of tests/lab/common.sh and lab/lib.sh
# Emulated Debian machines with systemd and Debian's kernel, on the lab's networks.  Their disk is
# the lab guest's root file system plus what the packages depend on; they have no checkout.

# shellcheck source=lab/debian/system.sh
. "$srcdir/lab/debian/system.sh"
machines=$LAB_CACHE/hosts
declare -A machine_pid

dependencies() {
    local package
    for package in "${packages[@]}"; do dpkg-deb -f "$package" Depends; done | tr , '\n' |
        sed 's/^ *//' | grep -v '^botella' | sort -u | paste -sd ,
}

machine_network() {
    local n
    rm "$root/etc/systemd/network/99-lab.network"
    printf '[NetDev]\nName=br0\nKind=bridge\n' | put /etc/systemd/network/br0.netdev
    printf '[Match]\nName=eth0\n[Network]\nBridge=br0\n' | put /etc/systemd/network/eth0.network
    for n in 1 2; do
        printf '[Match]\nName=br0\nHost=m%s\n[Network]\nAddress=%s/24\nGateway=%s\n' $n \
            "$(machine_address m$n)" "$LAN_OBSERVER" | put /etc/systemd/network/br0-$n.network
        printf '[Match]\nName=eth1\nHost=m%s\n[Network]\nAddress=%s/24\n' $n \
            "$SAN_PREFIX.20$n" | put /etc/systemd/network/eth1-$n.network
    done
}

make_machine_root() {
    tar -C "$root" --numeric-owner -xf "$LAB_CACHE/debian/root.tar"
    cp --remove-destination /etc/{resolv.conf,hosts} "$root/etc/"
    apt-config dump | grep -i '^Acquire::.*proxy' >"$root/etc/apt/apt.conf.d/lab" || :
    printf '#!/bin/sh\nexit 101\n' | put /usr/sbin/policy-rc.d 755
    # shellcheck disable=SC2016 # the inner shell expands it
    DEBIAN_FRONTEND=noninteractive chroot "$root" sh -c 'apt-get update -qq &&
        apt-get satisfy -qq -y --no-install-recommends -o DPkg::Options::=--force-unsafe-io "$1" &&
        apt-get clean' sh "$(dependencies)"
    rm -r "$root"/{usr/sbin/policy-rc.d,var/lib/apt/lists/*_*,etc/apt/sources.list}
    configure_base
    configure_fast_boot
    machine_network
    rm "$root/etc/hostname" "$root/etc/systemd/system-generators/systemd-fstab-generator"
    mask postgresql.service postgresql@.service lab-ready.service
    : | put /etc/cloud/cloud-init.disabled
    rm -f "$machines"/key{,.pub}
    ssh-keygen -q -t ed25519 -N '' -f "$machines/key"
    put /root/.ssh/authorized_keys 600 <"$machines/key.pub"
}

# Cached until the dependencies or this file change.
machines_prepare() {
    local root=$machines/root image stamp file
    image=$("$srcdir/lab/debian/build.sh" --cached) || test_skip "needs: sudo ./setup image"
    stamp=$({ dependencies && cat "$image.stamp" "${BASH_SOURCE[0]}"; } | sha256sum)
    [[ $(cat "$machines/stamp" 2>/dev/null) != "$stamp" ]] || return 0
    test_say "building the machines' disk; log: $machines/build.log"
    rm -rf --one-file-system "$machines"
    mkdir -p "$root"
    make_machine_root >"$machines/build.log" 2>&1
    mke2fs -q -t ext4 -L root -d "$root" "$machines/root.img" 3G
    rm -rf --one-file-system "$root"
    for file in vmlinuz initrd; do mcopy -i "$image@@1M" "::$file" "$machines/"; done
    echo "$stamp" >"$machines/stamp"
}

machine_address() { echo "$LAN_PREFIX.20${1#m}"; }

# machine_on NAME: its disk survives machine_off, with what the machine has flushed.
machine_on() {
    local disk=$LAB_DATA/$1.qcow2 n=${1#m} net nics=() i=0
    [[ -e $disk ]] || qemu-img create -q -f qcow2 -b "$machines/root.img" -F raw "$disk"
    for net in lan san; do
        if lab_net_on net ip tuntap add "$1-$net" mode tap 2>/dev/null; then
            lab_net_on net ip link set "$1-$net" master "btl-$net" up
        fi
        nics+=(-netdev "tap,id=$net,ifname=$1-$net,script=no,downscript=no"
            -device "virtio-net-pci,netdev=$net,romfile=,mac=52:54:00:77:0$((i++)):0$n")
    done
    lab_spawn net "$LAB_DIR/$1.qemu.log" qemu-system-x86_64 -name "machine-$1" -machine q35 \
        -accel tcg -cpu max -smp 1,maxcpus=2 -m 1536 -nodefaults -display none "${nics[@]}" \
        -kernel "$machines/vmlinuz" -initrd "$machines/initrd" -append "console=ttyS0 quiet \
            net.ifnames=0 mitigations=off audit=0 apparmor=0 cryptomgr.notests no_timer_check \
            init_on_alloc=0 systemd.hostname=$1 systemd.machine_id=$(printf %032d "$n")" \
        -drive "file=$disk,if=virtio,cache=unsafe" -device virtio-rng-pci \
        -chardev "file,id=log,path=$LAB_DIR/$1.console.log,append=on" -serial chardev:log
    until_true 30 "QEMU of $1" machine_find "$1"
}

machine_find() { machine_pid[$1]=$(pid_of net "machine-$1") && [[ ${machine_pid[$1]} ]]; }

machine_off() {
    # shellcheck disable=SC2086 # may include the shell that has started it
    kill -9 ${machine_pid[$1]}
    until_true 30 "the end of $1" gone net "machine-$1"
    machine_hang_up "$1"
}

machine_ssh() {
    lab_net_on net timeout 900 ssh -F none -i "$machines/key" -o BatchMode=yes -o LogLevel=ERROR \
        -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ConnectTimeout=30 \
        -o ControlMaster=auto -o ControlPersist=10m -o "ControlPath=$LAB_DIR/$1.ssh" \
        -o ServerAliveInterval=15 "${@:3}" "root@$(machine_address "$1")" "$2"
}
machine_hang_up() { machine_ssh "$1" '' -O exit 2>/dev/null || :; }

# at NAME COMMAND: in a shell there.
at() { machine_ssh "$1" "$2" -n; }
machine_is_up() { at "$1" true 2>/dev/null || { sleep 2 && false; }; }
