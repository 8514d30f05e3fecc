# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# hold_limits STEPS LIMITS: LIMITS is { OPERATION: { chain, commands, caws } }.
#
# Background work can only add to a count, so the lowest of an operation's rounds is its own.  The
# delay is long enough for parallel commands to overlap on a busy machine.
hold_limits() {
    local counts over
    counts=$(TRIPS_STEPS=$1 TRIPS_ROUNDS=4 TRIPS_DELAY_MS=30 \
        "$(dirname "${BASH_SOURCE[0]}")/measure.sh") || exit
    echo "$counts"
    over=$(jq -rs "($2)"' as $limits | . as $all | $limits | keys[] as $what
        | .[$what] | to_entries[] | .key as $key
        | ([$all[] | select(.what == $what)[$key]] | min) as $least
        | select($least == null or $least > .value or ($least == 0 and .value > 0))
        | "\($what): \($key) is \($least), limit \(.value)"' <<<"$counts") || exit
    [[ $over ]] || return 0
    echo "FAILED: $over"
    echo "TRIPS_KEEP=FOLDER lists the commands of each operation there."
    exit 1
}
