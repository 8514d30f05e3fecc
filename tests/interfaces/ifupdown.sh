# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Debian's ifupdown for tests.  It is unpacked and not installed, as it would take over the network
# of this machine.
ifupdown_cache=${LAB_CACHE:-/var/cache/botella}/ifupdown

ifupdown_fetch() (
    [[ ! -e $ifupdown_cache ]] || exit 0
    mkdir -p "${ifupdown_cache%/*}"
    new=$(mktemp -d "$ifupdown_cache.XXXXXX") && cd "$new" || exit
    trap 'rm -rf "$new"' EXIT
    "${BOTELLA_ONLINE:-env}" apt-get -qq -o APT::Sandbox::User=root download ifupdown &&
        dpkg-deb -x ./*.deb root || exit
    # Debian 13 has everything below /usr.
    [[ ! -d root/sbin ]] || mv root/sbin root/lib root/usr/
    mv -T root "$ifupdown_cache" || [[ -e $ifupdown_cache ]]
)

# ifupdown_mount FOLDER COMMAND...: the command enters a mount and network namespace, which then
# has ifupdown, its own /sys, and an overlay on /etc.  What is written there goes to FOLDER.
ifupdown_mount() {
    mkdir -p "$1"/{upper,work}
    [[ -d $1/network ]] || cp -R "$ifupdown_cache/etc/network" "$1/network" || return
    # shellcheck disable=SC2016 # expanded in there
    "${@:2}" sh -euc '
        mount -t overlay -o "lowerdir=/etc,upperdir=$2/upper,workdir=$2/work" overlay /etc
        mount --mkdir --bind "$2/network" /etc/network
        mount -t overlay -o "lowerdir=$1/usr/sbin:/usr/sbin" overlay /usr/sbin
        mount -t overlay -o "lowerdir=$1/usr/lib:/usr/lib" overlay /usr/lib
        mount -t sysfs sysfs /sys
    ' sh "$ifupdown_cache" "$1"
}

# ifupdown_lab_host HOST: the same for a host of the lab, before its daemons start.  Its
# /etc/network is $LAB_DIR/HOST/ifupdown/network.
ifupdown_lab_host() {
    local folder=${LAB_DIR:?}/$1 name
    lab_on "$1" mount --mkdir --rbind /sys/fs/cgroup /run/cgroups
    ifupdown_mount "$folder/ifupdown" lab_on "$1"
    lab_on "$1" mount --move /run/cgroups /sys/fs/cgroup
    for name in botella corosync; do
        lab_on "$1" mount --bind "$folder/etc-$name" "/etc/$name"
    done
    printf 'auto lo\niface lo inet loopback\n' >"$folder/ifupdown/network/interfaces"
}
