#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Replaces parted_devices, from which partman learns of disks.  It lists only the confirmed one, as
# partman would also use swap and EFI partitions on others.
[ -s /var/lib/botella-disk ] || exit 0
exec /usr/lib/botella/parted_devices "$(cat /var/lib/botella-disk)"
