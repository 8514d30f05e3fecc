#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Another host reads a running guest's disk from the LUN, so a deletion must be written in place.
source "$(dirname "$0")/../rig/rig.sh"
need socat

mount_options="debug-filter=delay:30:write"
# call HOST CALL: of the volume, as botellad's own steps take long enough to hide the fault.
call() {
    socat -t 60 - "UNIX:$dir/$1/run/botella/volume-here.sock" \
        <<<"{\"id\":1,\"call\":\"$2\",\"args\":{\"guest\":\"web\",\"snapshot\":\"s1\"}}"
}
listed() { call h2 snapshot.list | jq -c '[.result[].snapshot]'; }

cluster bottle h1 h2 --zone here
volume here h1 h2
running_guest h1 web
for _ in 1 2 3; do
    expect 0 "" on h1 snapshot create web s1
    [[ $(listed) == '["s1"]' ]] || fail "the other host does not list the snapshot"
    call h1 snapshot.delete | jq -e .result >/dev/null
    [[ $(listed) == '[]' ]] || fail "the other host lists a deleted snapshot"
done
