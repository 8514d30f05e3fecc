# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh sets top, work and quick
# The browser console in headless Chromium, with 640 guests on two hosts.  Eleven rounds each:
#
#   overview, guest list  from navigation until the page is painted with its data; the user is
#                         logged in, and the browser's cache is empty
#   change                from the start of `botella pause` until the guest list shows it

bench_console() {
    say "console: creating guests"
    builddir=$BENCH_BUILD CONSOLE_GUESTS=$((quick ? 40 : 640)) CONSOLE_FIGURES=$work/console.json \
        "$top/tests/console/bench.sh" >&2
}

show_console() {
    jq -r '"\(.guests) guests", (to_entries[] | select(.value | objects) |
        "\(.key + "            " | .[:12]) median \(.value.median_ms) ms, " +
        "at most \(.value.max_ms) ms")' "$work/console.json"
}
