#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The LUN round trips of a start, a stop and a migration's pause.
# shellcheck source=tests/trips/limits.sh
source "$(dirname "$0")/limits.sh"
hold_limits "start pause" '{
    start: {chain: 25, commands: 60, caws: 3},
    stop: {chain: 12, commands: 25, caws: 3},
    pause: {chain: 11, commands: 20, caws: 2}
}'
