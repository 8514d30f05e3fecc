#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Prints the tests that names or changed files select.  `./setup check` calls it in a build folder.
#
#     select.sh NAME...      tests, folders below tests/, or source folders; both tiers
#     select.sh --changed    for the paths on standard input, by tests/folders.txt
#
# Exit status: 0, or 2 for an unknown name.
set -euo pipefail
table=$(dirname "$0")/folders.txt
lists=$(make -rs --no-print-directory named-{TESTS,QUICK_TIER})

# below LIST PREFIX...: the tests of that list which begin with tests/PREFIX.
below() {
    local prefix
    for prefix in "${@:2}"; do
        awk -v list="$1" -v prefix="tests/$prefix" \
            '$1 == list && index($2, prefix) == 1 { print $2 }' <<<"$lists"
    done
}
is_test() { [[ $'\n'$lists$'\n' == *$'\n'"TESTS $1"$'\n'* ]]; }

# by_table LIST PATH: fails if no row matches.
by_table() {
    local row
    while read -ra row; do
        # shellcheck disable=SC2053 # the first column is a pattern
        [[ $2 == ${row[0]:-} ]] || continue
        [[ ${row[1]:-} != all ]] || return 1
        below "$1" "${row[@]:1}"
        return
    done <"$table"
    return 1
}

by_name() {
    local name=${1#./} found
    name=${name%/}
    ! is_test "${name%.c}" || { echo "${name%.c}" && return; }
    found=$(below TESTS "${name#tests/}/")
    [[ $found || $name == tests/* ]] || found=$(by_table TESTS "$name/" || :)
    [[ -z $found ]] || { echo "$found" && return; }
    echo "check: unknown test or folder '$1'; ./setup check --full --list prints the names" >&2
    exit 2
}

# A helper may serve other folders too.  If one of them names it, the whole quick tier runs.
by_helper() {
    local name=${1#tests/} folder
    folder=${name%%/*}
    [[ $1 == tests/*/* && $folder != rig && $(below TESTS "$folder/") ]] || return 1
    ! grep -rqF --include='*.'{c,h,sh,py} --exclude-dir="$folder" "$name" "${table%/*}" || return 1
    below QUICK_TIER "$folder/"
}

by_change() {
    local path
    while IFS= read -r path; do
        [[ $path ]] || continue
        below QUICK_TIER test-
        if is_test "${path%.c}"; then
            echo "${path%.c}"
        else
            by_table QUICK_TIER "$path" || by_helper "$path" || below QUICK_TIER ''
        fi
    done
}

if [[ ${1:-} == --changed ]]; then
    by_change
else
    for name; do by_name "$name"; done
fi | LC_ALL=C sort -u
