#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# axe-core on every page, menu and dialog of the console: as an administrator and as the owner of
# one guest, in both languages and both themes.  It leaves the screenshots in
# tests/console/screenshots/walk of the build directory.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

fill_cluster() {
    on h1 network add front --bridge br0
    on h1 create web1 --from echo tags=web nic.0.network=front 'description=Web shop'
    on h1 create db1 --from echo tags=database,production
    on h1 create old memory=32M --disk 16M
    on h1 delete old --yes
    on h1 snapshot create web1 before-upgrade
    on h1 start web1 --on h2
    on h1 migrate web1 h1
    on h1 set web1 memory=64M
    cp "$dir/echo.img" "$dir/walk.img" # for the import wizard
    mkdir "$dir/backups"
    on h1 job create nightly schedule=manual tag=web "to=$dir/backups"
    on h1 job run nightly
    on h1 token create prometheus --role viewer >/dev/null
}

ministry h1 h2
fill_cluster
in_browser walk
