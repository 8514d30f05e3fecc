#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# QMP stays inside hypervisor/: no other product code includes qmp.h, directly or through other
# headers, calls the QMP client, or names a QMP command or reply member.
set -eu
: "${srcdir:?}"

calls='\b(qmp_[a-z_]+|guest_qmp) *\(|\bstruct qmp'
names='"(migrate[-_][a-z-]+|query-[a-z-]+|object-(add|del)|yank|human-monitor-command|MIGRATION'
names=$names'|pre-switchover|socket-address|cpu-throttle-percentage|tls-creds[a-z-]*)"'

# product GREP-ARGUMENT...: searches the C files of the product.
product() {
    grep -r --include='*.[ch]' --exclude-dir=tests --exclude-dir='*build*' --exclude-dir='.?*' \
        "$@" . | sed 's|^\./||'
}

# violations TREE: prints the lines that break the rule.
violations() (
    cd "$1"
    headers=hypervisor/qemu/qmp.h
    previous=
    while [ "$headers" != "$previous" ]; do
        previous=$headers
        headers=$({ echo "$previous" && product -lF "$previous" | sed -n '/\.h$/p'; } | sort -u)
    done
    product --exclude-dir=hypervisor -nF "$headers"
    product --exclude-dir=hypervisor -nE "$calls|$names"
)

found=$(violations "$srcdir")
if [ -n "$found" ]; then
    printf 'QMP is used outside hypervisor/:\n%s\n' "$found" >&2
    exit 1
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/hypervisor" "$work/migrate"
echo '#include "hypervisor/qemu/qmp.h"' >"$work/hypervisor/inner.h"
echo '#include "hypervisor/inner.h"' >"$work/hypervisor/outer.h"
for line in '#include "hypervisor/outer.h"' 'qmp_send(q);' 'f("query-migrate");'; do
    echo "$line" >"$work/migrate/bad.c"
    if [ "$(violations "$work")" != "migrate/bad.c:1:$line" ]; then
        echo "not detected: $line" >&2
        exit 1
    fi
done
