#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The moves of test-move.sh with a default disk, which mount.botella serves.
BACKEND=vhost-user DISK_KEY=disk.0.serial=moved exec "$(dirname "$0")/test-move.sh"
