#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Every test in the tree is registered and is in exactly one tier (tests/tiers.mk), and this check
# notices when one is not.
set -euo pipefail
: "${srcdir:?}" "${builddir:?}"
export LC_ALL=C MAKEFLAGS=''

# read_lists [ASSIGNMENT...]: calls make only once, as it takes a second to start.
read_lists() {
    lists=$(make -rs --no-print-directory -C "$builddir" "$@" \
        named-{TESTS,BASIC_TIER,QUICK_TIER,LONG_TIER,NAMED_TESTS})
}
list() { awk -v name="$1" '$1 == name && NF == 2 { print $2 }' <<<"$lists" | sort; }
missing_from() { comm -13 <(echo "$1") <(echo "$2" | uniq) | sed "/^$/d; s/\$/: $3/"; }

# A program with a script of the same name is run by that script.
tests_in_tree() {
    local file
    (cd "$srcdir" && find tests -name 'test-*.c' -o -name 'test-*.sh' -o -name 'fuzz-*.c') |
        while IFS= read -r file; do
            [[ $file != *.c || ! -e $srcdir/${file%.c}.sh ]] || continue
            echo "${file%.c}"
        done | sort
}

# faults [ASSIGNMENT...]: prints one line per fault.
faults() {
    local all tiers
    read_lists "$@" || return
    all=$(list TESTS)
    tiers=$({ list QUICK_TIER && list LONG_TIER; } | sort)
    missing_from "$all" "$(tests_in_tree)" "not in TESTS or SYSTEM_TESTS"
    missing_from "$tiers" "$all" "in no tier"
    missing_from "$all" "$(list NAMED_TESTS)" "listed, but not a test"
    missing_from "$(list QUICK_TIER)" "$(list BASIC_TIER)" "basic, but not quick"
    uniq -d <<<"$tiers" | sed 's/$/: registered twice, or in both tiers/'
}

# notices FAULT ASSIGNMENT...
notices() {
    [[ $(faults "${@:2}") == *"$1"* ]] || { echo "FAILED: not noticed: $1"; exit 1; }
}

found=$(faults)
[[ -z $found ]] || { printf 'FAILED:\n%s\n' "$found"; exit 1; }
lab=tests/lab/test-demo-quick.sh
read_lists
grep -qx $lab <(list BASIC_TIER) || { echo "FAILED: the basic tests have no lab run"; exit 1; }

notices "tests/base/test-conf: not in TESTS" TESTS=tests/test-style.sh
notices "tests/test-style.sh: in no tier" QUICK_TIER=
notices "tests/absent: listed, but not a test" LONG_TESTS=tests/absent
notices "$lab: registered twice, or in both tiers" LONG_TIER=$lab
