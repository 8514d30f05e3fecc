#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The slow cases of vsphere/cases.py: the watch between commands, and UEFI guests that boot.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/vsphere.sh"
need mformat sfdisk
[[ -e /usr/share/OVMF/OVMF_CODE_4M.fd ]] || skip "needs ovmf"
prepare_for_own_servers
run_python cases.py slow
