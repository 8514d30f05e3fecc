# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # what tests/lab/common.sh defines
# The fault matrix watches the healthy hosts too: each writes a file of its own during a case.

writer_pause=0.1

writer_log() { echo "$LAB_DIR/$1/log/writer.log"; }
writer_count() { awk '/^[0-9]+ / { n = $1 } END { print n + 0 }' "$(writer_log "$1")"; }
writer_has_ended() { grep -qE '^(done|error)' "$(writer_log "$1")"; }
writer_is_sound() { ! grep ^error "$(writer_log "$1")" || test_fail "a write on $1 has failed"; }
writer_has_reached() { writer_is_sound "$1" && (($(writer_count "$1") >= $2)); }

writers_continue() {
    local host
    for host; do
        until_true 70 "writes on $host" writer_has_reached "$host" $(($(writer_count "$host") + 5))
    done
}

writers_start() {
    local host
    rm -f "$LAB_DIR/stop-writers"
    for host; do
        : >"$(writer_log "$host")"
        lab_spawn "$host" "$(writer_log "$host")" perl "$srcdir/tests/lab/writer.pl" \
            "$VOLUME/ring-$host" "$LAB_DIR/stop-writers" "$writer_pause"
    done
    writers_continue "$@"
}

# writers_stop HOST...: none of these has had an error.
writers_stop() {
    local host
    writers_continue "$@"
    : >"$LAB_DIR/stop-writers"
    for host; do
        until_true 70 "the end of the writer on $host" writer_has_ended "$host"
        writer_is_sound "$host"
    done
}

# writers_pause HOST...: their slowest write.
writers_pause() {
    local host
    for host; do cat "$(writer_log "$host")"; done |
        awk '/^[0-9]+ / && $2 > ms { ms = $2 } END { if (NR) printf "%.1f s", ms / 1000 }'
}

# writer_ring READER WRITER: the numbers in its ring.
writer_ring() { on "$1" 60 dd if="$VOLUME/ring-$2" bs=256k status=none | tr -d ' '; }

# writers_verify READER WRITER...: every place has its last acknowledged block, or a later one.
writers_verify() {
    local host
    for host in "${@:2}"; do
        writer_ring "$1" "$host" | awk -v last="$(writer_count "$host")" '
            $1 < last - (last - NR + 65) % 64 { lost = 1 } END { exit lost || NR != 64 }' ||
            test_fail "an acknowledged write of $host is lost"
    done
}
