#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The HTML manual as botella-web serves it, in Chromium and with axe-core.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/hosts.sh"

start_cluster 1
in_browser manual
