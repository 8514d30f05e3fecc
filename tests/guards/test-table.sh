#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Each mutation has a site and a test, each site has a mutation, and the programs of an ordinary
# build cannot be mutated (docs/internals/mutations.md).
set -euo pipefail
: "${srcdir:?}" "${builddir:?}"
export LC_ALL=C MAKEFLAGS=''

fail() { echo "FAILED: $*" && exit 1; }

lists=$(make -rs --no-print-directory -C "$builddir" named-{TESTS,SOURCES} \
    named-{bin,sbin,pkglibexec}_PROGRAMS named-noinst_LIBRARIES)
list() { awk -v name="^($1)$" '$1 ~ name && NF == 2 { print $2 }' <<<"$lists" | sort -u; }
table=$(grep '^[A-Z]' "$srcdir/tests/guards/mutations.txt")

names() {
    cut -d' ' -f1 <<<"$table"
    grep -oP '^ +X\(\K\w+' "$srcdir/base/mutate.h"
}
sites() { list SOURCES | (cd "$srcdir" && xargs grep -shoP '\bMUTATE\(\K[A-Z_0-9]+'); }
diff <(names | sort) <(sites | sort -u) ||
    fail "a mutation is listed twice or has no site (<), or a site is not listed (>)"

tests=$(list TESTS)
while read -r name test case; do
    grep -qxF "tests/$test" <<<"$tests" || fail "$name: there is no test $test"
    [[ $test == *.sh ]] || test+=.c
    [[ -z $case ]] || grep -qE "^(case_)?$case\(|^ +[{] \"$case\"," "$srcdir/tests/$test" ||
        fail "$name: $test has no case $case"
done <<<"$table"

# mutate.sh requires this string of its own build, so the search can find it.
cd "$builddir"
[[ -x daemon/botellad ]] || fail "botellad is not built"
for file in $(list '.*_PROGRAMS|.*_LIBRARIES') ./*.botella; do
    ! grep -qaF BOTELLA_MUTATION "$file" || fail "$file can be mutated"
done
! grep -rs _MUTATIONS "$srcdir"/{configure.ac,Makefile.am,debian/rules,release} ||
    fail "a release would be built with mutations"
