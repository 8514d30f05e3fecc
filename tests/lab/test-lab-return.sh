#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A dead host returns while another one has no volume mounted, so that one does not see it join.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

h2_is() {
    on h1 10 botella host ls --json | jq -e --arg state "$1" \
        'any(.name == "h2" and .state == $state)' >/dev/null
}

lab down
lab up --hosts 2 --array tgt --size 1G --profile fast
make_volume h1 h2
until_true 30 "h2 to be alive" h2_is alive
kill_host h2
until_true 60 "h2 to be dead" h2_is dead
on h1 60 umount "$VOLUME"
until_true 30 "mount.botella on h1 to end" gone h1 mount.botella
restart_host h2
mount_volume h1
until_true 30 "h2 to be alive again" h2_is alive
