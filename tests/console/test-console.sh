#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The console in Chromium, briefly: login, rights, screen, serial console, text that stays text.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

node "$(dirname "$0")/units.mjs"
ministry h1
on h1 create web1 --from echo tags=web 'description=<img src=x onerror=alert(1)>'
on h1 create payroll memory=32M
in_browser console
