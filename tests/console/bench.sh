#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The cluster for bench/console.sh.  A script of its own, as it enters new namespaces.
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/hosts.sh"

start_cluster 2
on h1 create 'g###' --from echo --count $((${CONSOLE_GUESTS:?} - 1)) tags=web >/dev/null
on h1 start g001 --on h2
in_browser bench >"${CONSOLE_FIGURES:?}"
