#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Backups > Recovery in Chromium: web1 has a backup that no drill can prove, and web2 has none.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

ministry h1
mkdir "$dir/target"
on h1 create 'web#' --from echo --count 2
on h1 target add nas "$dir/target"
on h1 job create nightly schedule=manual to=nas guests=web1
on h1 job run nightly
expect 1 "unproven" on h1 drill run backup web1 --timeout 2s

in_browser recovery
