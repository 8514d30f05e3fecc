# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the variables of tests/lab/common.sh and lab/lib.sh
# The machines' disk: the lab guest's root file system, what the packages depend on, and the
# tools of the tests.  It has no checkout.

# shellcheck source=lab/debian/system.sh
. "$srcdir/lab/debian/system.sh"
machines=$LAB_CACHE/hosts
machine_tools='multipath-tools, open-iscsi, sg3-utils, gfs2-utils, dlm-controld, socat, ifupdown'
machine_tools+=', libsmbclient' # only recommended by the packages

dependencies() {
    local package
    for package in "${packages[@]}"; do dpkg-deb -f "$package" Depends; done | tr , '\n' |
        sed 's/^ *//' | grep -v '^botella' | sort -u | paste -sd ,
}

machine_address() { echo "$LAN_PREFIX.20${1#m}"; }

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
    ln -sf /bin/true "$root/usr/sbin/update-tirfs" # the initramfs is the lab guest's
    # shellcheck disable=SC2016 # the inner shell expands it
    DEBIAN_FRONTEND=noninteractive "${BOTELLA_ONLINE:-env}" chroot "$root" sh -c '
        apt-get update -qq &&
        apt-get satisfy -qq -y --no-install-recommends -o DPkg::Options::=--force-unsafe-io "$1" &&
        apt-get clean' sh "$(dependencies), $machine_tools"
    rm -r "$root"/{usr/sbin/policy-rc.d,var/lib/apt/lists/*_*,etc/apt/sources.list}
    configure_base
    configure_fast_boot
    machine_network
    rm "$root/etc/hostname" "$root/etc/systemd/system-generators/systemd-fstab-generator"
    mask postgresql.service postgresql@.service lab-ready.service
    units disable multipathd.{service,socket} {iscsid,open-iscsi,dlm}.service
    : | put /etc/cloud/cloud-init.disabled
    rm -f "$machines"/key{,.pub}
    ssh-keygen -q -t ed25519 -N '' -f "$machines/key"
    put /root/.ssh/authorized_keys 600 <"$machines/key.pub"
}

# Cached until the dependencies or this file change.
machines_prepare() {
    local root=$machines/root image stamp file
    [[ -e ${packages[0]} ]] || test_skip "needs the packages: sudo ./setup deb"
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
