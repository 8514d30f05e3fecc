#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The resources of the REST API: methods, statuses, pages, and the rights of their calls.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/web/common.sh"
cluster lab a
volume fast a --size 1G
start_web
http 401 /api/v1/guests
token=$(new_token admin --role administrator)

echo "# create, read, change"
post 201 guests '{"guest": "web", "conf": {"memory": "32M", "tags": "shop"}, "disks": ["4M"]}'
is "$(field '.name, .disks[0].size_bytes')" "web 4194304" "the new guest"
post 409 guests '{"guest": "web", "conf": {"memory": "32M"}}'
post 202 guests '{"guest": "db", "conf": {"memory": "32M"}, "no_wait": true}'
task=$(sed -n 's/^Location: \(.*\)\r/\1/p' "$dir/last.head")
is_done() { http 200 "$task" && [[ $(field .state) == "done" ]]; }
wait_until is_done
post 200 guests/web '{"conf": {"description": "Shop", "start": "auto"}}' -X PATCH
http 200 /api/v1/guests/web
is "$(field '.description, .start')" "Shop auto" "after PATCH"
post 201 guests/web/disks '{"size": "4M"}'
post 200 guests/web/disks/1 '{"size": "8M"}' -X PATCH
http 200 '/api/v1/guests/web/disks/1?delete' -X DELETE
post 201 guests/web/snapshots '{"snapshot": "first"}'
post 200 guests/web/snapshots/first '{"description": "Before"}' -X PATCH
http 200 /api/v1/guests/web/snapshots
is "$(field '.[].description')" Before "a snapshot's description"
post 200 guests/web/snapshots/first/rollback '{}'
http 200 /api/v1/guests/web/snapshots/first -X DELETE
http 200 /api/v1/guests/web/snapshots
is "$(field length)" 0 "snapshots"
http 404 '/api/v1/isos/none.iso?volume=fast' -X DELETE

echo "# hosts and volumes"
http 200 /api/v1/hosts/a/facts
is "$(field .hardware.threads)" "$(getconf _NPROCESSORS_ONLN)" "the host's CPUs"
http 200 /api/v1/hosts/a/interfaces
http 200 '/api/v1/volumes/fast/files?path=vms'
is "$(field '.entries[].name')" "db web" "a folder of the volume"
post 409 volumes/fast/retire '{}'
post 409 guests/web/suspend '{}'
post 409 guests/web/memory-snapshots '{}'

echo "# every collection"
http 200 /api/v1/openapi.json
for path in $(field '.paths | to_entries[] |
    select(.value.get.operationId // "" | startswith("list")) | .key | select(test("{") | not)'); do
    http 200 "$path?limit=1"
done
http 200 '/api/v1/guests?limit=1'
is "$(field '.[].name')" db "the first page"
http 200 /api/v1/guests -G -d limit=1 --data-urlencode "cursor=$(jq -r '.[0].next_cursor' \
    "$dir/last.out")"
is "$(field '.[].name')" web "the second page"
http 200 '/api/v1/volumes/fast/guests?filter=tags=shop'
is "$(field '.[].name')" web "a filter"

echo "# mistakes change nothing"
http 405 /api/v1/guests/web/start
has_header 'Allow: POST'
http 405 /api/v1/guests -X DELETE
http 400 '/api/v1/guests/web?guest=db' -X DELETE
http 400 '/api/v1/guests/web?dryrun' -X DELETE
post 400 guests/web '{"dry_run": true}' -X DELETE
post 400 guests/web '{"guest": "db", "conf": {"tags": "x"}}' -X PATCH
http 403 /api/v1/guests/web -X DELETE -H 'Origin: https://other.example'
http 200 '/api/v1/guests/web?dry_run' -X DELETE
http 404 /api/v1/guests/none
for name in '' .; do # a name that is missing must not select the guest instead
    http 404 "/api/v1/guests/web/snapshots/$name" -X DELETE --path-as-is
done
is "$(a list --json | jq -r '.[].name' | xargs)" "db web" "the guests"

echo "# rights"
post 201 tokens '{"name": "shop"}'
limited=$(field .token)
post 201 grants '{"group": "token:shop", "role": "owner", "tag": "shop"}'
token=$limited
http 200 /api/v1/guests
is "$(field '.[].name')" web "what an owner sees"
http 403 /api/v1/guests/db -X DELETE
http 403 /api/v1/tokens
http 200 /api/v1/guests/web -X DELETE
http 200 /api/v1/deleted-guests
is "$(field '.entries[].guest')" web "the recycle bin"
stop_web
