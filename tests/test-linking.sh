#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Programs load only the libraries that they use, whatever the compiler's defaults are: the package
# botella-fs must not depend on corosync's.  Each has a build ID, by which a debugger finds symbols.
set -euo pipefail
cd "${builddir:?}"
if readelf --dynamic cli/botella | grep 'NEEDED.*lib[a-z]*san\.'; then
    echo "SKIP: a sanitizer's library replaces functions of the others"
    exit 77
fi

status=0
programs=$(MAKEFLAGS='' make -s list-{bin,sbin,pkglibexec}_PROGRAMS)
grep -qx cli/botella <<<"$programs"
for program in $programs; do
    [[ $program != *.so ]] || continue # nbdkit provides a part of its symbols
    ldd --unused "$program" || { echo "FAILED: $program loads these in vain" && status=1; }
    [[ $(readelf --notes "$program") == *"Build ID"* ]] ||
        { echo "FAILED: $program has no build ID" && status=1; }
done
exit $status
