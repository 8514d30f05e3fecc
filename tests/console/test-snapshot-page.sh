#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Snapshots with memory, their tree, suspend and a snapshot job in the console.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/hosts.sh"

start_cluster 1
on h1 create web --from echo tags=web agent=yes # which does not answer
on h1 snapshot create web installed
on h1 start web
in_browser snapshots
