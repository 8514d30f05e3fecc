#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Messages use the terms of the glossary, and tests/wording.pl detects those that do not.
set -eu
: "${srcdir:?}"
perl "$srcdir/tests/wording.pl" "$srcdir"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/cli"

# check SOURCE: runs wording.pl on a tree with that one C file.
check() {
    printf '%s\n' "$1" >"$work/cli/sample.c"
    perl "$srcdir/tests/wording.pl" "$work" >"$work/out"
}

# rejects SOURCE PHRASE
rejects() {
    if check "$1" || ! grep -qF "cli/sample.c:1: \"$2\"" "$work/out"; then
        echo "not detected: $2" >&2
        exit 1
    fi
}

check '/* "shut out" */ f("wanted", "last heartbeat", "botella-keeper has died"); // "no beat"'
rejects 'f("host %s is shut out");' 'shut out'
rejects 'f("HOST|BEAT");' 'BEAT'
rejects 'f("it stood "
          "still");' 'stood still'
rejects "f('\"', \"its keeper died\");" 'keeper'
