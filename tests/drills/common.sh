# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # rig.sh sets the shared variables
# What the tests of drills share.  Source it after rig.sh.

# shellcheck disable=SC2034 # the tests use them
copies='map(select(.copy_of))'
# shellcheck disable=SC2034
outcomes='[.drills[] | "\(.guest) \(.outcome)"] | sort'

# These take the HOST that is asked.
copy_runs() { holds "$copies | any(.state == \"running\")" on "$1" list; }
is_clean() {
    holds "$copies == []" on "$1" list &&
        ! ip -o link show | grep -q ': drill[0-9a-f]\{10\}:' &&
        [[ -z $(find "$dir"/*/run/botella/trials -type f 2>/dev/null) ]]
}
# row GUEST FILTER: a filter for drill report.
row() { echo ".guests[] | select(.guest == \"$1\") | $2"; }

free_bytes() { echo $(($(stat -f -c '%f * %S' "$1"))); }
has_free() { (($(free_bytes "$1") > $2)); }
# evicted_by_filling HOST VOLUME TASK
evicted_by_filling() {
    local mount=$dir/$1/$2 free
    free=$(free_bytes "$mount")
    fallocate -l $((free - (64 << 20))) "$mount/filler"
    expect 1 "test copies leave that" on "$1" task wait "$3"

    rm "$mount/filler"
    wait_until is_clean "$1"
    wait_until has_free "$mount" $((free / 2))
}
