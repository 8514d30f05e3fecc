#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A host of 0.4.0 would relay a kind of secret that it does not know to every host, so it gets none
# until it is upgraded (S11 in docs/design.md).
source "$(dirname "$0")/../rig/rig.sh"
releases=(f44f36dd)
source "$srcdir/tests/rig/released.sh"

b_stores() { grep -qF "$1" "$dir/b/var/lib/botella/settings.json"; }

cluster lab a
check a credentials set mail --credentials "$(secret_file login $'user=ann\npassword=of-mail')"

build_of=([b]=$release_build)
add_host b
check a grant add user:afterwards operator --cluster
wait_until b_stores user:afterwards
expect 1 "" b_stores of-mail

stop_daemon b
unset "build_of[b]"
start_daemon b
wait_until b_stores of-mail
