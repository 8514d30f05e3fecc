#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The LUN round trips of a snapshot, of a pause with dirty metadata, and of failovers.
# shellcheck source=tests/trips/limits.sh
source "$(dirname "$0")/limits.sh"
hold_limits "snapshot pause_writing failover_8 failover_1" '{
    snapshot: {chain: 130, commands: 180},
    pause_writing: {chain: 20, caws: 2},
    failover_1: {chain: 60, commands: 140},
    failover_8: {chain: 140, commands: 500}
}'
