#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host that knows only names in placement rules loses none, before or after its upgrade.
releases=(b048a8a) # the first release with such rules
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/rig/released.sh"

stored() { grep -qx "$1" "$dir/h2/here/vms/db1/guest.conf" || fail "guest.conf lacks: $1"; }
stores_uuid() { on h2 set probe apart=db1 && ! grep -qw db1 "$dir/h2/here/vms/probe/guest.conf"; }

build_of[h1]=$release_build
cluster bottle h1 h2 --zone here
volume here h1 h2
for guest in db1 db2 probe; do expect 0 "" on h1 create $guest memory=32M display=none; done
uuid=$(on h2 show db2 --json | jq -r .uuid)
expect 0 "" on h2 set db1 "apart=$uuid"
stored "apart = db2"
expect 0 "" "$builddir/cli/botella" set db1 tags=db memory=48M --root "$dir/h1"
stored "memory = 48M"
expect 0 "" on h1 start db1
expect 0 "" on h2 rename db2 db3
expect 3 "apart from guest db1" on h1 start db3 --on h1
stored "apart = db3"

unset "build_of[h1]"
kill_hard h1
start_daemon h1
wait_until stores_uuid
expect 0 "" on h2 rename db3 db4
stored "apart = $uuid"
expect 3 "apart from guest db1" on h1 start db4 --on h1
expect 0 "" on h1 stop db1
echo ok
