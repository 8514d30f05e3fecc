#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# components.sh FOLDER: runs in the Debian 13 root directory.  Puts the package of Debian's network
# installer into FOLDER, and compiles the components (udebs) that it would download while it runs.
# Their source packages depend on no kernel version, unlike Debian's set of binary udebs.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
export DEB_BUILD_OPTIONS='nocheck noautodbgsym'
sources=(base-installer cdrom-detect debian-installer-utils finish-install grub-installer
    live-installer user-setup
    partman-{auto,base,basicfilesystems,basicmethods,efi,ext3,partitioning,target})

mkdir -p "$1"
cd "$1"
sed 's/^deb /deb-src /' /etc/apt/sources.list >/etc/apt/sources.list.d/sources.list
trap 'rm /etc/apt/sources.list.d/sources.list' EXIT
apt-get update -qq --error-on=any
# Kept until Debian has other versions.
stamp=$({
    apt-get source -qq --only-source --print-uris "${sources[@]}"
    apt-cache show debian-installer-13-netboot-amd64
} | sha256sum)
[[ $(cat stamp 2>/dev/null) != "$stamp" ]] || exit 0
rm -rf ./*
apt-get build-dep -qq -y --only-source --no-install-recommends "${sources[@]}"
apt-get source -qq --only-source "${sources[@]}"
apt-get download -qq debian-installer-13-netboot-amd64
# The installer speaks English, and merging the translations takes most of the time.
rm -f ./*/debian/po/*.po
# shellcheck disable=SC2016 # the inner shell expands it
printf '%s\0' ./*/ | xargs -0 -n 1 -P "$(nproc)" sh -c 'cd "$1" && dpkg-buildpackage -b -uc' sh
rm -r ./*/
echo "$stamp" >stamp
