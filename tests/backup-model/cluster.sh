#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# cluster.sh SEED...: one cluster of the backup model, in which seeds.py runs these seeds.  Its
# verdicts go to standard output, and everything else to standard error.  main.py starts it.
exec 3>&1 >&2
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/web/common.sh"

# The second zone joins last, so b is a manager only if it has stayed one.
cluster lab a b --zone inner --profile safe
volume fast a b --size 1G
a volume scrub fast --every 0 >/dev/null # a repair is a step, and does not begin by itself
add_host d --zone dmz

mkdir "$dir/console"
start_web
secret_file token "$(new_token metrics --role viewer)" >/dev/null

lose_manager() { kill_hard a; }
return_manager() {
    start_daemon a
    wait_until shares fast a b
    wait_until has_channel a d
}

coproc seeds {
    PYTHONPATH=$srcdir/tests/model-based exec python3 -B "$srcdir/tests/backup-model/seeds.py" \
        "$dir" "$web_url" "$web_certificate" "$@"
}
# shellcheck disable=SC2154 # coproc sets it
seeds_pid=$seeds_PID
exec {requests}<&"${seeds[0]}" {answers}>&"${seeds[1]}" 3>&-

while read -r -u "$requests" request; do
    "$request"
    echo "done" >&"$answers"
done
wait "$seeds_pid"
