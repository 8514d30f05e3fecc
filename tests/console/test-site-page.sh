#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The tab for a second site, with a real one.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

ministry h1
on h1 create shop --from echo shutdown.timeout=1s

cluster recovery far --zone intranet
volume far far
wait_until on far site invite main --volume far
on far site set main switchover=yes

in_browser sites
