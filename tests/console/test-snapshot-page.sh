#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Snapshots with memory, their tree, suspend and a snapshot job in the console.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

ministry h1
on h1 create web --from echo tags=web agent=yes # which does not answer
on h1 snapshot create web installed
on h1 start web
in_browser snapshots
