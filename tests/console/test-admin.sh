#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Single sign-on against oidc-provider, one-time codes, named targets, and alarms after a host
# failure, in Chromium and with axe-core.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"

export PROVIDER_WORK=$builddir/tests/console/provider
if ! cmp -s "$srcdir/tests/console/provider/package-lock.json" "$PROVIDER_WORK/installed"; then
    install -D -m 644 -t "$PROVIDER_WORK" "$srcdir/tests/console"/provider/package*.json
    "$BOTELLA_ONLINE" npm ci --prefix "$PROVIDER_WORK" --ignore-scripts --no-audit --no-fund
    cp "$srcdir/tests/console/provider/package-lock.json" "$PROVIDER_WORK/installed"
fi
need oathtool openssl

ministry h1 h2
on h1 create 'web#' --from echo --count 2 tags=web nic.0.network=br0
on h1 start web1
on h1 start web2 --on h2
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=provider -days 1 \
    -addext subjectAltName=IP:127.0.87.9 -keyout "$CONSOLE_DATA/provider.key" \
    -out "$CONSOLE_DATA/provider.pem" 2>/dev/null

qemu=$(on h1 show web2 | jq .process.pid)
CONSOLE_PROVIDER=https://127.0.87.9:9443 \
    CONSOLE_H2="${running[h2]} ${running[mount-h2-fast]} $qemu" \
    in_browser admin
unset "running[h2]" # admin.mjs has killed it
