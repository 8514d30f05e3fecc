#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The wizard copies a guest of the test server, and then moves it.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/common.sh"
source "$srcdir/tests/import/vsphere.sh"
console_requires
for key in erp mail; do vc_guest $key; done
vc_guest vault '{has_tpm: true}'
start_vsphere vcenter
add_bridges br0
cluster ministry a
volume data a
pam_account "$dir/a/etc/botella" admin secret
a grant add user:admin administrator --cluster
console_copy "$dir/console"
web_start "$dir/a" "$dir/console"
running["web"]=$web_pid
export CONSOLE_DATA=$dir CONSOLE_CLI=$builddir/cli/botella BOTELLA_ROOT=$dir/a VSPHERE=$vc_address
in_browser vsphere
has_arrived erp
check runs_on a erp
in_vmware erp "poweredOff false"
in_vmware mail "poweredOn true"
