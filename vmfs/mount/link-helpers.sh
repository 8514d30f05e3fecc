#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Usage: link-helpers.sh FROM TO
# Links the programs in directory FROM into TO, normally /sbin, under the names that mount(8),
# umount(8), fsck(8) and mkfs(8) look for there. A mounted volume has the type fuse.botella.
set -eu
from=$1 to=$2
if [ "$(realpath "$from")" != "$(realpath "$to")" ]; then
    for program in mount fsck mkfs; do
        ln -sf "$from/$program.botella" "$to/$program.botella"
    done
fi
for helper in mount umount; do
    ln -sf mount.botella "$to/$helper.fuse.botella"
done
# umount(8) often identifies a mount by statfs(2), which reports only "fuse". The helper passes
# other FUSE filesystems straight back to umount(8).
if [ ! -e "$to/umount.fuse" ] || [ "$(readlink "$to/umount.fuse")" = mount.botella ]; then
    ln -sf mount.botella "$to/umount.fuse"
else
    echo "warning: $to/umount.fuse belongs to another program: use 'umount -c DIR' to wait" \
        "until a Botella volume is left" >&2
fi
