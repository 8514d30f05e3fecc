#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The release archive contains every file that git tracks.
set -euo pipefail
: "${srcdir:?}" "${builddir:?}"
if [[ ! -e $srcdir/.git ]] || ! tracked=$(git -C "$srcdir" ls-files); then
    echo "SKIP: needs a git checkout"
    exit 77
fi

work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
MAKEFLAGS='' make -s -C "$builddir" distdir distdir="$work/dist"
status=0
while IFS= read -r file; do
    [[ $file != .gitignore && ! -e $work/dist/$file ]] || continue
    echo "FAILED: the archive lacks $file: add it to a _SOURCES list or to EXTRA_DIST"
    status=1
done <<<"$tracked"
exit $status
