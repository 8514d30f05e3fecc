#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A zone's load balancing in Chromium, with two guests on h1 that must be apart.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/hosts.sh"

start_cluster 2
on h1 create 'web#' --from echo --count 2
on h1 set web1 migrate=off
on h1 start web1
on h1 start web2
on h1 set web2 apart=web1
# shellcheck disable=SC2154 # start_cluster sets dir
wait_until cat "$dir"/h2/volume/vms/*/guest.conf

in_browser balance
