#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host stays alive when the slot of a former host with its name is recovered.
source "$(dirname "$0")/../rig/rig.sh"
cluster lab a b --profile fast
volume fast a b
mkdir "$dir/former" "$dir/former-run"
spawn former b "$builddir/mount.botella" "$dir/fast.lun" "$dir/former" -F \
    -o "host=b,hostid=00000000-0000-4000-8000-00000000000b,run-dir=$dir/former-run"
wait_until grep -q "host b (slot 2): has mounted" "$dir/a.log"
wait_until mountpoint -q "$dir/former" # it takes its slot before it mounts
kill -KILL "${running[former]}"
unset "running[former]"
umount -l "$dir/former"
wait_until grep -q "host b: dead" "$dir/a.log"
assert '.[] | select(.name == "b") | .state == "alive"' a host ls
