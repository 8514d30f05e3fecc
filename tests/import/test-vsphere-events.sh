#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A sample of the general check, vsphere/events.py.  test-vsphere-events-all.sh runs all of it.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/import/vsphere.sh"
prepare_for_own_servers
run_python events.py "${STRIDE:-97}" "${FIRST:-150}"
