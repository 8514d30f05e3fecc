#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# bootstrap.sh TARBALL [PACKAGE...]: installs the lab guest's packages, or these, from this
# machine's Debian sources.
set -euo pipefail

suite=bookworm
# tiny-initramfs only satisfies the kernel's dependency; build.sh makes the initramfs.
packages=(systemd-sysv udev dbus kmod linux-image-amd64 tiny-initramfs busybox-static
    shim-signed grub-efi-amd64-signed cloud-init cloud-guest-utils qemu-guest-agent postgresql
    openssh-server sudo e2fsprogs fdisk iproute2)
(($# < 2)) || packages=("${@:2}")
modules='/lib/modules/*/kernel'
excluded=('/usr/share/doc/*' '/usr/share/man/*' '/usr/share/locale/*'
    '/usr/lib/postgresql/*/lib/bitcode/*'
    "$modules"/{sound,net/wireless,net/mac80211,net/bluetooth}/'*'
    "$modules"/drivers/{gpu,media,infiniband,staging,iio,comedi,bluetooth,net/wireless}/'*')

sources() {
    # shellcheck disable=SC2016 # apt's own variables
    apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) $(COMPONENT)' \
        'Origin: Debian' 'Created-By: Packages' 'Component: main' |
        awk -v suite="$suite" '$3 ~ "^" suite "(-updates|-security)?$"' | sort -u
}

[[ -n $(sources) ]] || apt-get update -qq
if [[ -z $(sources) ]]; then
    echo "image: apt has no source for Debian $suite on this machine" >&2
    exit 1
fi
options=()
for pattern in "${excluded[@]}"; do
    options+=("--dpkgopt=path-exclude=$pattern")
done
proxy=''
eval "$(apt-config shell proxy Acquire::http::Proxy)"
[[ -z $proxy ]] || export http_proxy=$proxy
sources | mmdebstrap --variant=apt --format=tar --architectures=amd64 "${options[@]}" \
    --aptopt='Acquire::Check-Valid-Until "false"' --include="${packages[*]}" "$suite" "$1" -
