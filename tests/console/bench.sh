#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The cluster for bench/console.sh.  A script of its own, as it enters new namespaces.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

ministry h1 h2
on h1 create 'g###' --from echo --count $((${CONSOLE_GUESTS:?} - 1)) tags=web >/dev/null
on h1 start g001 --on h2
in_browser bench >"${CONSOLE_FIGURES:?}"
