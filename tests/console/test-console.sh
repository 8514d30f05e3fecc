#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The console in Chromium, briefly: login, rights, screen, serial console, text that stays text.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/hosts.sh"

node "$(dirname "$0")/units.mjs"
start_cluster 1
on h1 create web1 --from echo tags=web 'description=<img src=x onerror=alert(1)>'
on h1 create payroll memory=32M
in_browser console
