#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Single files by REST and in the console, with a stand-in for libguestfs.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/console/ministry.sh"
source "$srcdir/tests/files/stand-in.sh"
need curl

use_stand_in
ministry h1
on h1 create web --from echo tags=web
head -c 4M /dev/urandom >expected
dd if=expected of=h1/fast/vms/web/disk0.img conv=notrunc,fsync status=none
on h1 snapshot create web monday
mkdir backups
on h1 job create nightly "to=$dir/backups" guests=web schedule=manual
on h1 backup run web --to backups
on h1 token create ci --role administrator --json |
    jq -r '"Authorization: Bearer " + .token' >auth
api() {
    curl -sS --noproxy '*' --cacert "$web_certificate" -H @auth "$web_url/api/v1/$1" "${@:2}"
}
open_view() {
    api "$1/browse" --json "$2" | jq -e .handle >handle
    view=$(jq -r 'to_entries | map("\(.key)=\(.value | @uri)") | join("&")' handle)
}

echo "# the guide's example"
guide=$srcdir/tests/console/../../docs/guide/single-files.md
eval "$(sed -n '/^    api snapshot/,/^$/{s/fstab/hostname/g;p}' "$guide")"
cmp hostname tree/etc/hostname

echo "# downloads"
open_view snapshot '{"guest": "web", "snapshot": "monday"}'
expect 0 "" api "download?$view&path=/disk0.img:1/disk" --fail -o got --limit-rate 2M
cmp expected got
expect 0 "200 0" api "download?$view&path=/disk0.img:1/etc/empty" -w '%{http_code} %{size_download}'
expect 0 404 api "download?$view&path=/disk0.img:1/none" -w '%{http_code}'
expect 0 400 api "download?$view&path=/disk0.img:1/etc/fifo" -w '%{http_code}'
api "files/readdir?$view&path=/disk0.img:1/odd" | jq -r '.entries[].name' >names
while read -r name; do
    api "download?$view" -G --data-urlencode "path=/disk0.img:1/odd/$name" -D head --fail -o got
    [[ $(<got) == "$(printf %b "$name")" ]] || fail "the file $name"
    grep -qE "^Content-Disposition: attachment; filename\*=UTF-8''[A-Za-z0-9%._-]+.$" head ||
        fail "the name of $name"
    grep -q '^Content-Type: application/octet-stream' head || fail "the type of $name"
done <names
api files/close --json @handle
expect 0 409 api "download?$view&path=/disk0.img:1/disk" -w '%{http_code}'

echo "# damage in the middle of a file ends the download early"
cp -a backups damaged
echo damage | dd of="$(find damaged -name '*.pack' -size +1M)" bs=1 seek=3000000 conv=notrunc
open_view backup "{\"guest\": \"web\", \"from\": \"$dir/damaged\"}"
expect 18 "" api "download?$view&path=/disk0.img:1/disk" --fail -o got
api files/close --json @handle

CONSOLE_DAEMON=${running[h1]} in_browser files
