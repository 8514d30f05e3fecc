#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# botella-web on host a, which has no volume, and real QEMUs on hosts b and c: consoles through a
# migration, rights, uploads, metrics, and the death of the service.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/web/common.sh"
need promtool
cluster lab a
volume fast --size 1G
for host in b c; do
    mkdir -m 755 "$dir/$host" # QEMU is not root
    add_host $host
    mount_volume $host fast
    wait_until has_volume a $host fast
done
start_web
admin=$(new_token admin --role administrator)
token=$admin

# A boot sector that echoes the serial port: poll the line status, halt until the next timer
# interrupt if there is no byte, else read and write it.
expect 0 "" b create web memory=32M tags=shop --disk 4M
printf '\xba\xfd\x03\xec\xa8\x01\x75\x04\xfb\xf4\xeb\xf4\xb2\xf8\xec\xee\xeb\xee%492s\x55\xaa' '' |
    dd of="$dir/b/fast/vms/web/disk0.img" conv=notrunc,fsync status=none
expect 0 "" b create dark memory=32M display=none serial=no
refused 'close 4409 guest web is not running' guests/web/screen
refused 'close 4404' guests/none/serial
post 200 guest/start '{"guest": "web", "on": "b"}'
post 200 guest/start '{"guest": "dark", "on": "b"}'
refused 'close 4409 guest dark has no screen' guests/dark/screen
refused 'close 4409 guest dark has no serial port' guests/dark/serial

# echoes NAME TEXT: repeated, as the firmware discards input.
has_echoed() { send "$1" "$2" && sleep 0.3 && grep -qaF "$2" "$dir/$1.out"; }
echoes() { wait_until has_echoed "$@"; }
has_bytes() { (($(stat -c %s "$dir/$1.out") >= $2)); }
# The RFB handshake without authentication, then a request for the whole screen.
view() {
    open_socket "$1" guests/web/screen
    receives "$1" 'RFB 003.008'
    send "$1" 'RFB 003.008\n\x01\x01\x03\x00\x00\x00\x00\x00\x02\x80\x01\x90'
    receives "$1" 'QEMU'
    wait_until has_bytes "$1" $((640 * 400 * 4))
}

echo "# consoles follow a migration"
open_socket events events
open_socket serial 'guests/web/serial?volume=fast'
echoes serial before
view screen
view second
close_socket second
post 200 guest/migrate '{"guest": "web", "to": "c"}'
ends screen 'close 4001'
view screen
echoes serial after
receives events '"event":"migrate.'
grep -q '"call":"console.open"' "$dir/c/var/lib/botella/audit.jsonl" || fail "not audited"

echo "# a second viewer takes the serial port over"
open_socket second guests/web/serial
ends serial 'close 4410'
echoes second taken
close_socket second

echo "# rights"
a grant add shop operator --tag shop >/dev/null
token=$(new_token viewer --role viewer)
refused 'close 4403' guests/web/screen
http 403 /api/v1/isos/x.iso -T "$0"
token=$(new_token shop --groups shop)
refused 'close 4403' guests/dark/serial
open_socket serial guests/web/serial
echoes serial operator
open_socket shop events
receives shop stream.open
a pause dark >/dev/null
a pause web >/dev/null
a resume web >/dev/null
receives shop '"guest":"web"'
! grep -q dark "$dir/shop.out" || fail "an event about another team's guest"
http 200 /metrics
says 'botella_guest_running{guest="web"'
! grep -q dark "$dir/last.out" || fail "metrics of another team's guest"
a grant rm shop --tag shop >/dev/null
send serial x
ends serial 'close 4403'
token=$admin

echo "# a stream serves only the guest that it was opened for"
post 200 console/open '{"guest": "web", "device": "serial"}'
stream=$(<"$dir/last.out")
post 409 console/read "$(jq '.guest = "dark"' <<<"$stream")"
post 409 iso/write "$(jq '{host, stream}' <<<"$stream")"
post 400 console/write "$(jq '.data = ["*"]' <<<"$stream")"
post 200 console/close "$stream"

echo "# metrics"
expect 0 "" a set dark tags=one,two
mkdir "$dir/target"
expect 0 "" b backup run dark --to "$dir/target"
expect 1 "unproven" b drill run backup dark --from "$dir/target" --timeout 1s
wait_until has_alarm a drill.failed
http 200 /metrics
promtool check metrics <"$dir/last.out" || fail "promtool refuses the metrics"
says 'host="b",state="paused",tags="one,two"} 1'
says 'botella_guest_protected{guest="web",volume_uuid="'
says 'source="backup"} 0'
says 'botella_host_up{host="c"} 1'
says 'botella_alarms_active{kind="corosync.down",severity="warning"} 1'
says 'botella_alarms_active{kind="volume.lost",severity="critical"} 0'
says 'botella_guest_memory_resident_bytes{guest="web",host="c"}'
says 'botella_volume_free_bytes{volume="fast"'
! grep -q 'scrape_success.* 0$' "$dir/last.out" || fail "a call of the scrape has failed"

echo "# uploads"
image=$dir/image.iso
{
    head -c 32768 /dev/zero
    printf '\1CD001'
    head -c 2042 /dev/zero
    head -c 9000001 /dev/urandom
} >"$image"
sum=$(sha256sum <"$image" | cut -c -64)
http 200 "/api/v1/isos/one.iso?volume=fast&sha256=$sum" -T "$image"
is "$(field '.name, .sha256')" "one.iso $sum" "the uploaded image"
cmp "$image" "$dir/c/fast/iso/one.iso"
http 200 '/api/v1/isos/two.iso?volume=fast' -T "$image" -H Expect:
http 409 '/api/v1/isos/one.iso?volume=fast' -T "$image"
says 'already exists'
http 409 "/api/v1/isos/bad.iso?volume=fast&sha256=${sum//[a-f]/0}" -T "$image"
http 400 '/api/v1/isos/bad.iso?volume=fast' -T "$0"
says 'not an ISO 9660'
http 400 '/api/v1/isos/.bad?volume=fast' -T "$image"
http 404 '/api/v1/isos/bad.iso?volume=none' -T "$image"
truncate -s 2T "$dir/huge.iso"
http 507 '/api/v1/isos/bad.iso?volume=fast' -T "$dir/huge.iso"
uploads() { a tasks --running --json | jq -e "[.tasks[] | select(.call == \"iso.upload\")] | $1"; }
curl -s --noproxy '*' --cacert "$web_certificate" -H "Authorization: Bearer $token" -T "$image" \
    --limit-rate 20k "$web_url/api/v1/isos/bad.iso?volume=fast" &
running[upload]=$!
wait_until uploads 'any(.progress.done_bytes > 0)'
kill_hard upload
wait_until uploads 'length == 0'
is "$(a tasks --json | jq -r '[.tasks[] | select(.call == "iso.upload")][-1].state')" cancelled \
    "an aborted upload"
is "$(find "$dir/b/fast/"{iso,.staging} -mindepth 1 -printf '%f\n' | sort | xargs)" \
    "one.iso two.iso" "files after the failed uploads"

echo "# killing the service affects no guest and no task"
open_socket serial guests/web/serial
echoes serial alive
other=$(qemu_of b dark)
post 200 guest/migrate '{"guest": "web", "to": "b", "no_wait": true}'
task=$(field .task)
kill_hard web
for socket in serial screen events shop; do ends $socket ''; done
expect 0 "" a task wait "$task"
is "$(a list --json | jq -r '.[] | .name, .state, .host' | xargs)" \
    "dark paused b web running b" guests
is "$(qemu_of b dark)" "$other" "QEMU of dark"
start_web
open_socket serial guests/web/serial
echoes serial again

echo "# the guest stops"
a stop web >/dev/null
ends serial 'close 4409'
a stop dark >/dev/null
stop_web
