#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# linearize tells good histories from bad ones; each bad one is a good one with one thing changed.
set -euo pipefail
dir=$(mktemp -d "${TMPDIR:-/tmp}/botella-linearize.XXXXXX")
trap 'rm -rf "$dir"' EXIT
failed=0

# judge STATUS WHAT: the history on stdin.
judge() {
    local status=0
    cat >"$dir/history"
    "$builddir/tests/lock/linearize" "$dir/history" >"$dir/out" 2>&1 || status=$?
    if [[ $status == "$1" ]]; then
        echo "ok - $2"
    else
        echo "not ok - $2: status $status, not $1: $(cat "$dir/out")"
        failed=1
    fi
}

begin='begin 10
client a A
client b B
client a2 A
client c C'

judge 0 'nothing' <<<"$begin"
judge 0 'one after the other' <<<"$begin
take a 1 2 ok 11
release a 3 4 ok 12
take b 5 6 ok 13"
judge 0 'b asks while a has it, and gets it when a gives it back' <<<"$begin
take a 1 2 ok 11
take b 3 9 ok 13
release a 5 8 ok 12"
judge 1 'both have it at once' <<<"$begin
take a 1 2 ok 11
take b 3 4 ok 13
release a 5 8 ok 12"
judge 1 'b has it before a began to give it back' <<<"$begin
take a 1 2 ok 11
take b 3 9 ok 13
release a 10 12 ok 12"
judge 0 'refused while the other has it' <<<"$begin
take a 1 2 ok 11
take b 3 4 locked 11
release a 5 6 ok 12"
judge 0 'blocked by the intent of a rival that never gets it' <<<"$begin
take a 1 - open 0
take b 3 4 blocked 0
take c 5 6 ok 11"
judge 1 'the same without intents' <<<"$begin
take a 1 - open 0
take b 3 4 locked 0
take c 5 6 ok 11"
judge 1 'blocked without a rival' <<<"$begin
take b 3 4 blocked 0
take c 5 6 ok 11"
judge 1 'refused though nobody has it' <<<"$begin
take a 1 2 ok 11
release a 3 4 ok 12
take b 5 6 locked 12"
judge 0 'refused at the very last moment' <<<"$begin
take a 1 2 ok 11
release a 3 6 ok 12
take b 4 5 locked 11
take c 5 9 ok 13"
judge 1 'given back by somebody else' <<<"$begin
take a 1 2 ok 11
release b 3 4 ok 12"
judge 1 'given back twice' <<<"$begin
take a 1 2 ok 11
release a 3 4 ok 12
release a 5 6 ok 13"
judge 1 'a change was lost: two with one sequence' <<<"$begin
take a 1 2 ok 11
release a 3 4 ok 12
take b 5 6 ok 12"
judge 1 'a change that nobody made' <<<"$begin
take a 1 2 ok 11
release a 3 4 ok 12
take b 5 6 ok 14"
judge 0 'a change that somebody may have made whose replies were lost' <<<"$begin
take a 1 2 ok 11
release a 3 4 ok 12
take c 3 - open 0
end c 5
take b 7 8 ok 14"
judge 1 'but it was killed later' <<<"$begin
take a 1 2 ok 11
release a 3 4 ok 12
take c 3 - open 0
end c 9
take b 7 8 ok 14"
judge 0 'taken over from the dead' <<<"$begin
take a 1 2 ok 11
end a 5
take b 3 9 ok 12"
judge 1 'taken over from the living' <<<"$begin
take a 1 2 ok 11
end a 10
take b 3 9 ok 12"
judge 1 'taken over from one that died, before another use that ended earlier' <<<"$begin
take a 1 2 ok 11
end a 20
take b 3 30 ok 12
take c 10 15 ok 13"
judge 0 'the next daemon of a host has what the one before had' <<<"$begin
take a 1 2 ok 11
end a 3
take a2 5 6 ok 11
release a2 7 8 ok 12"
judge 1 'another host has not' <<<"$begin
take a 1 2 ok 11
end a 3
take b 5 6 ok 11"
judge 0 'a release whose reply was lost came through' <<<"$begin
take a 1 2 ok 11
release a 3 - open 0
take b 5 6 ok 13"
judge 0 'or not, and it died' <<<"$begin
take a 1 2 ok 11
release a 3 - open 0
end a 4
take b 5 6 ok 12"
judge 1 'or not, and it lives' <<<"$begin
take a 1 2 ok 11
release a 3 - open 0
take b 5 6 ok 12"
judge 2 'an operation inside another of the same client' <<<"$begin
take a 1 5 ok 11
release a 3 4 ok 12"
judge 2 'something after an open operation' <<<"$begin
take a 1 - open 0
take a 3 4 ok 11"
judge 2 'nonsense' <<<"$begin
give a 1 2 ok 3"

# Many that overlap, in an order that only the search finds; then with the last one impossible.
many() {
    echo 'begin 0'
    for i in {0..19}; do echo "client p$i P$i"; done
    for i in {0..19}; do
        echo "take p$i $i $((1000 + 10 * (i * 7 % 20))) ok $((1 + 2 * (i * 7 % 20)))"
        echo "release p$i $((1001 + 10 * (i * 7 % 20))) $((1002 + 10 * (i * 7 % 20))) ok $((2 + 2 * (i * 7 % 20)))"
    done
}
judge 0 'twenty at once' < <(many)
judge 1 'twenty at once, and one too many' < <(many; echo 'client q Q'; echo 'take q 1100 1190 ok 41')

# Thirty died in the middle of a take, one of which was carried out: nobody knows whose.
died() {
    echo 'begin 0'
    for i in {0..29}; do printf 'client k%d K%d\ntake k%d 1 - open 0\nend k%d 2\n' "$i" "$i" "$i" "$i"; done
    printf 'client a A\nclient b B\n'
    for i in {0..99}; do
        echo "take a $((10 + 10 * i)) $((11 + 10 * i)) ok $((2 + 2 * i))"
        echo "release a $((12 + 10 * i)) $((13 + 10 * i)) ok $((3 + 2 * i))"
    done
}
judge 0 'thirty that died' < <(died)
judge 1 'thirty that died, and a sequence that comes again' < <(died; echo 'take b 2000 2001 ok 201')
exit $failed
