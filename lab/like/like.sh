# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # lab/lib.sh sets lab_top
# A relay before the lab's array that answers like a product of arrays.ini.  It runs in the node
# "net", so it outlives `array off`.  Uses lab/lib.sh.

# like_check NAME: fails and says why unless it is a product.  For "list" it prints them, and exits.
like_check() {
    local table=$lab_top/lab/like/arrays.ini
    if [[ $1 == list ]]; then
        awk -F '[][]| = ' '/^\[/ { name = $2 } /^title/ { printf "%-27s %s\n", name, $2 }' "$table"
        exit 0
    fi
    grep -qxF -- "[$1]" "$table" && return
    echo "lab: --like takes one of these names:" >&2
    (like_check list >&2)
    return 1
}

like_start() {
    local dir=$LAB_DIR/array
    command -v python3 >/dev/null || lab_die "--like needs python3: apt-get install python3"
    echo "$1" >"$dir/like"
    # It goes first, as a real array has processors of its own.
    # shellcheck disable=SC2016 # for the shell in the node
    lab_spawn net "$dir/relay.log" \
        sh -c 'echo -15 >/proc/self/autogroup; exec nice -n -15 "$@"' sh \
        python3 -B "$lab_top/lab/like/relay.py" "$dir" "$LAB_DATA" "$SAN_OBSERVER" "$ARRAY_ADDRESS"
    lab_wait 30 "the relay (see $dir/relay.log)" grep -qs listening "$dir/relay.log"
}

# like_change NAME: as if a setting of the array were changed; sessions stay.
like_change() {
    like_check "$1" || exit 1
    [[ -e $LAB_DIR/array/like ]] || lab_die "this lab was made without --like"
    echo "$1" >"$LAB_DIR/array/like.new"
    mv "$LAB_DIR/array/like.new" "$LAB_DIR/array/like"
}

# The address that hosts are given for the array.
like_address() {
    if [[ -e $LAB_DIR/array/like ]]; then echo "$SAN_OBSERVER"; else echo "$ARRAY_ADDRESS"; fi
}
