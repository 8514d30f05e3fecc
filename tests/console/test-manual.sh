#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The HTML manual as botella-web serves it, in Chromium and with axe-core.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

ministry h1
in_browser manual
