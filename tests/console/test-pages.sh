#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Every page and dialog of the console in Chromium, on two hosts.  It leaves a screenshot of each in
# tests/console/screenshots of the build directory.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

ministry h1 h2
on h1 create 'web#' --from echo --count 2 tags=web nic.0.network=br0
on h1 create db1 --from echo tags=database,production
on h1 start web1
on h1 start db1 --on h2

truncate -s 256M other.lun
"$builddir/mkfs.botella" -q other.lun
dd if=other.lun of=superblock bs=4096 skip=1536 count=1 status=none
CONSOLE_LUN=$dir/fast.lun CONSOLE_FOREIGN_SUPERBLOCK=$PWD/superblock in_browser pages
