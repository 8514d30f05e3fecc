#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The quick cases of vsphere/cases.py: names, checks, proofs, the paths of the data, and failures.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/vsphere.sh"
need mformat sfdisk

# The cases write this file, and the LUN that udev would call so.
echo 127.0.0.1 localhost vc.test >hosts
mount --bind hosts /etc/hosts
mkdir -p dev/disk/by-id
ln -s "$dir/lun.img" dev/disk/by-id/wwn-0x6001
with_lun() {
    # shellcheck disable=SC2016 # for the inner shell
    exec unshare -m sh -ec 'mount -t overlay -o lowerdir=$0:/dev dev /dev; exec "$@"' \
        "$dir/dev" "$@"
}
prepare_for_own_servers
stop_daemon a
start_daemon a with_lun
wait_until has_volume a a data

run_python cases.py quick
