#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# swagger-parser accepts the OpenAPI document, and a client that oazapfts generates from it creates,
# starts, migrates and deletes a guest.  `make check` installs both from npm.
# shellcheck disable=SC2154 # tests/cli/common.sh sets dir and builddir
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
# shellcheck source=tests/web/common.sh
source "$(dirname "$0")/common.sh"
need node
modules=$(realpath -m "$builddir/tests/web/client-work/node_modules")
[[ -e $modules/.installed ]] || { echo "SKIP: its npm packages are not installed" && exit 77; }
begin web-client
at_end() {
    local host pid
    for host in a b; do
        [[ -z ${running[$host]-} ]] || kill_hard $host
        pid=$(jq -e '.pid | select(. > 1)' "$dir/$host/run/botella/guests/web/state.json" \
            2>/dev/null) && kill -9 "$pid"
    done
}

mkdir -m 755 "$dir"/{a,b,client} # QEMU is not root
start_first_host
start_web
token=$(new_token admin --role administrator)
http 200 /api/v1/openapi.json
cp "$dir/last.out" "$dir/client/openapi.json"
cp "$web_tests"/client/{package.json,story.ts} "$dir/client"
ln -s "$modules" "$dir/client"
in_client() { (cd "$dir/client" && PATH=$modules/.bin:$PATH timeout 300 "$@") || fail "$*"; }
in_client oazapfts --optimistic openapi.json api.ts
in_client tsc --strict --skipLibCheck --target es2022 --module es2022 --moduleResolution bundler \
    story.ts

b join "$(a join --token 2>/dev/null)" --name b --address 127.0.85.2 --listen 127.0.85.2 >/dev/null
start_daemon b
new_volume fast 1G
mount_volume a fast
mount_volume b fast
wait_until has_volume a b fast
WEB_URL=$web_url WEB_TOKEN=$token NODE_EXTRA_CA_CERTS=$web_certificate in_client node story.js
expect 0 "" b tasks --json
is "$(field '.tasks[] | .call, .state')" \
    "$(printf 'guest.%s done\n' start migrate stop delete provision delete | xargs)" tasks
stop_web
