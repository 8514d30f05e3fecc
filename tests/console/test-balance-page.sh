#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A zone's load balancing in Chromium, with two guests on h1 that must be apart.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

ministry h1 h2
on h1 create 'web#' --from echo --count 2
on h1 set web1 migrate=off
on h1 start web1
on h1 start web2
on h1 set web2 apart=web1
wait_until cat "$dir"/h2/fast/vms/*/guest.conf

in_browser balance
