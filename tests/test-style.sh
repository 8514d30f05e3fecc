#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# The tree keeps the house rules (tests/style.pl), and style.pl sees when it does not.
set -eu
perl "$srcdir/tests/style.pl" "$srcdir"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/tree/lun" "$work/tree/vmfs/fsck" "$work/tree/cli" "$work/tree/docs/man" "$work/tree/tests"
mkdir -p "$work/tree/daemon/local" "$work/tree/daemon/plan"
touch "$work/tree/tests/lint-exempt"
n=0
while [ $n -lt 100 ]; do
    printf '/* SPDX-License-Identifier: GPL-2.0-or-later */\nint lun_%d;\n' $n >"$work/tree/lun/good-$n.c"
    n=$((n + 1))
done
perl "$srcdir/tests/style.pl" "$work/tree" >/dev/null

# complains WHAT: the file bad.c, as on stdin, is found to be wrong, and with these words.
complains() {
    cat >"$work/tree/$2"
    if perl "$srcdir/tests/style.pl" "$work/tree" >"$work/out"; then
        echo "not seen: $1" >&2
        exit 1
    fi
    grep -q "^$2:.*$1" "$work/out" || {
        echo "not told: $1, but:" >&2
        cat "$work/out" >&2
        exit 1
    }
    rm "$work/tree/$2"
}

spdx='/* SPDX-License-Identifier: GPL-2.0-or-later */'
echo 'int a;' | complains 'no SPDX' lun/bad.c
printf '%s\nint a; \n' "$spdx" | complains 'blanks at the end' lun/bad.c
printf '%s\n\tint a;\n' "$spdx" | complains 'a tab' lun/bad.c
printf '%s\nint a;' "$spdx" | complains 'no newline' lun/bad.c
printf '%s\n#include "lock/record.h"\n' "$spdx" | complains 'lun/ may not include headers of lock/' lun/bad.c
printf '%s\n#include "tests/test.h"\n' "$spdx" | complains 'lun/ may not include headers of tests/' lun/bad.c
printf '%s\n#include "vmfs/fsck/fsck.h"\n' "$spdx" | complains 'vmfs/ may not include headers of vmfs/fsck/' vmfs/bad.c
printf '%s\n#include "vmfs/mount/ctl.h"\n' "$spdx" | complains 'vmfs/fsck may not include headers of vmfs/mount/' vmfs/fsck/bad.c
printf '%s\n#include "daemon/plan/plan.h"\n' "$spdx" | complains 'daemon/local may not include headers of daemon/plan/' daemon/local/bad.c
printf '%s\n#include "daemon/zones/private.h"\n' "$spdx" | complains 'private to its folder' daemon/plan/bad.c
printf '%s\nint a = strcmp(json_text(b, "c"), d);\n' "$spdx" | complains 'only for display' cli/bad.c
printf '%s\n/* strcpy(a, b) is bad */\nvoid a(void) { strcpy(b, "c"); }\n' "$spdx" | complains 'strcpy() is not used' lun/bad.c
printf '%s\n#ifndef BAD_H\n#define BAD_H\n#endif\n' "$spdx" | complains 'guard should be BOTELLA_LUN_BAD_H' lun/bad.h
printf '%s\n%s\n' "$spdx" "/* $(yes | head -200 | tr -d '\n') */" | complains 'longer than' lun/bad.c
printf '# SPDX-License-Identifier: GPL-2.0-or-later\necho "not ok 1"\nexit 0\n' | complains 'does not end with' tests/bad.sh
printf '# SPDX-License-Identifier: GPL-2.0-or-later\nset -o pipefail\na | grep -q b\n' | complains 'behind a pipe' lun/bad.sh
printf '# SPDX-License-Identifier: GPL-2.0-or-later\nif true; then\n' | complains 'bash -n' lun/bad.sh
printf '=head1 NAME\n\n=over\n\n=head2 X\n' | complains 'podchecker' docs/man/bad.8.pod
printf '%s\nint a = qmp_send(q, "stop");\n' "$spdx" | complains 'speaks QMP' cli/bad.c
