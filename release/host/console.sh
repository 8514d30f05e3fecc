#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs the web console while this host is a manager.  It acts only when that changes, so that an
# administrator's own choice lasts.  The image creates the file with the last role.
set -uo pipefail
readonly state=/var/lib/botella-console/manager

read -r before 2>/dev/null <$state || exit 0
host=$(timeout 15 botella host show --json 2>/dev/null) || exit 0
now=$(grep -oP '"manager": *\K(true|false)' <<<"$host") || exit 0
[[ $now != "$before" ]] || exit 0

if [[ $now == true ]]; then
    systemctl enable --now --no-block botella-web || exit
else
    systemctl disable --now --no-block botella-web || exit
fi
echo "$now" >$state.new && mv $state.new $state
