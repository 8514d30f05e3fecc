#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# tests/lint.sh reports each kind of fault in a new file, ignores exempt files and keeps the list of
# exempt files current.  Runs on a small tree of its own.
set -euo pipefail
export MAKEFLAGS=''
: "${srcdir:?}" "${builddir:?}"
for tool in clang-format-22 clang-tidy-22 shellcheck perlcritic flake8 mypy; do
    command -v "$tool" >/dev/null || { echo "SKIP: needs $tool"; exit 77; }
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir tests base build
cp "$srcdir"/{.clang-format,.clang-tidy,.shellcheckrc,.perlcriticrc} .
: >tests/lint-exempt

# expect STATUS PATTERN [ARGUMENT...]
expect() {
    local status=0 output
    output=$("$srcdir/tests/lint.sh" "$work" "$builddir" "${@:3}" 2>&1) || status=$?
    [[ $status != "$1" || ! $output =~ $2 ]] || return 0
    printf 'lint %s: expected status %s and "%s", got %s:\n%s\n' "${*:3}" "$1" "$2" $status \
        "$output"
    exit 1
}

printf 'int\ngood(int n)\n{\n    return n + 1;\n}\n' >base/good.c
printf '#!/bin/sh\necho good\n' >base/good.sh
printf 'int  generated ;\n' >build/config.h
expect 0 '2 files checked, 0 exempt: clean'

printf 'int format(int n) { return n+1; }\n' >tests/format.c
printf 'int\ntidy(void)\n{\n    int *p = 0;\n    return *p;\n}\n' >base/tidy.c
printf '#define TWICE(n) n * 2\n' >base/macro.h
printf '#!/bin/sh\ncd /tmp\n' | tee base/script.sh >base/no-suffix
printf '#!/bin/sh\necho %0100d\n' 0 >base/wide.sh
expect 1 'tests/format.c:1:.*clang-format' tests/format.c
expect 1 'base/tidy.c:5:.*NullDereference' base/tidy.c
expect 1 'base/macro.h:1:.*macro-parentheses' base/macro.h
expect 1 'base/script.sh:2:.*SC2164' base/script.sh
expect 1 'base/no-suffix:2:.*SC2164' base/no-suffix
expect 1 'base/wide.sh:2: longer than 100 columns' base/wide.sh
expect 1 '8 files checked, 0 exempt: FAILED'

printf '%s\n' tests/format.c base/{tidy.c,macro.h,script.sh,no-suffix,wide.sh} >tests/lint-exempt
expect 0 '2 files checked, 6 exempt: clean' --fix
expect 0 '0 files checked, 1 exempt: clean' --fix tests/format.c
grep -q 'n+1' tests/format.c || { echo "--fix changed an exempt file"; exit 1; }

mv tests/format.c tests/moved.c
expect 1 'tests/format.c does not exist' base/good.sh
sed -i /format.c/d tests/lint-exempt
expect 0 '1 files checked, 0 exempt: clean' --fix tests/moved.c
grep -q 'n + 1' tests/moved.c || { echo "--fix did not format a new file"; exit 1; }

printf 'int __reserved;\n' >base/reserved.c
expect 1 'base/reserved.c:1:.*reserved-identifier' base/reserved.c

printf 'import os\n' >base/unused.py
expect 1 'base/unused.py:1:.*F401' base/unused.py
printf '[mypy]\nfiles = typed.py\n' >base/mypy.ini
printf 'number: int = ""\n' >base/typed.py
expect 1 'base/typed.py:1:.*Incompatible types' base/typed.py

printf '#!/usr/bin/perl\nprint 1;\n' >base/lax.pl
expect 1 'base/lax.pl:2:.*RequireUseStrict' base/lax.pl

# A change reaches the files that include it.  Only the path analysis is limited to those.
rm base/* tests/moved.c
: >tests/lint-exempt
: >base/inner.h
echo '#include "inner.h"' >base/outer.h
printf '#include "outer.h"\n\nint\ntidy(void)\n{\n    int *p = 0;\n    return *p;\n}\n' >base/tidy.c
expect 1 'NullDereference.*3 files checked' --changed <<<base/inner.h
expect 0 '0 files checked' --changed <<<base/deleted.c
expect 1 'NullDereference' --analyze-changed <<<base/inner.h
expect 0 '3 files checked' --analyze-changed <<<README.md
printf '#define TWICE(n) n * 2\n\nvoid\ndead(int n)\n{\n    n = 1;\n}\n' >base/other.c
expect 1 'macro-parentheses.*DeadStores' --analyze-changed <<<README.md

# Files share a linter's process, but each keeps its options, its line numbers and all checks.
rm base/*
cp "$srcdir/tests/.clang-tidy" tests
for name in base/{first,second} tests/third; do
    printf 'int\ntidy(void)\n{\n    int *p = 0;\n    return *p;\n}\n' >"$name.c"
    printf '#include <stdlib.h>\n\nint\nleak(void)\n{\n    return !malloc(1);\n}\n' \
        >"$name-leak.c"
    printf '#include <stdarg.h>\n\nvoid\nopen_ended(int n, ...)\n{\n%s\n%s\n}\n' \
        '    va_list rest;' '    va_start(rest, n);' >"$name-list.c"
    printf '#!/bin/sh\necho %0100d\n' 0 >"$name.sh"
done
echo '/* CLEANUP_FREE */' >base/cleanup.c
findings=$("$srcdir/tests/lint.sh" "$work" "$builddir" 2>&1) || :
diff - <(sed -nE 's|^/.*/(.*):[0-9]+:[0-9]+: error: .*\[clang-analyzer-([^,]*).*|\1 \2|p
    s,: longer than.*,,p' <<<"$findings" | LC_ALL=C sort) <<'LIST'
base/first.sh:2
base/second.sh:2
first-leak.c unix.Malloc
first-list.c security.VAList
first.c core.NullDereference
second-leak.c unix.Malloc
second-list.c security.VAList
second.c core.NullDereference
tests/third.sh:2
third-leak.c unix.Malloc
third-list.c security.VAList
LIST

# A test of the rig is checked against the rig's variables and functions.
(cd "$srcdir" && cp --no-preserve=mode --parents \
    tests/{rig/*.{sh,pl},cli/common.sh,told.sh} "$work")
mkdir tests/some
cat >tests/some/test-rig.sh <<'SCRIPT'
#!/usr/bin/env bash
source "$(dirname "$0")/../rig/rig.sh"
mount_options=ro
cd "$dir/${running[a]}"
SCRIPT
expect 0 clean tests/some/test-rig.sh
cat >>tests/some/test-rig.sh <<'SCRIPT'
mount_option=$folder_of_nobody
xargs running_guest
SCRIPT
expect 1 'SC2034.*SC2154.*SC2033' tests/some/test-rig.sh

expect 2 'no such file' base/absent.c
expect 2 'outside the source tree' "$srcdir/setup"
expect 2 'unknown option --nonsense' --nonsense
