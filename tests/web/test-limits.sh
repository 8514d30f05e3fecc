#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Starting botella-web with good and bad settings; slow and numerous clients.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/web/common.sh"
need openssl
cluster lab a
token=$(new_token admin --role administrator)

# cannot_start MESSAGE LINE...
cannot_start() {
    printf '%s\n' "state-dir = $dir/a/web" "${@:2}" >"$dir/bad.conf"
    expect 1 "$1" timeout 60 "$builddir/web/botella-web" --config "$dir/bad.conf"
}
# new_certificate PATH DAYS
new_certificate() {
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own -addext subjectAltName=IP:127.0.0.1 \
        -days "$2" -keyout "$1.key" -out "$1.crt" 2>/dev/null
}

echo "# the self-signed certificate is kept until it is about to expire"
start_web
http 404 /
says 'the console is not installed'
cp "$web_certificate" "$dir/first.crt"
cannot_start "cannot listen on $web_url: Address already in use" "listen = ${web_url#*//}"
stop_web
start_web
cmp "$web_certificate" "$dir/first.crt"
stop_web
new_certificate "$dir/a/web/web" 5
start_web
openssl x509 -noout -checkend $((365 * 86400)) -in "$web_certificate" || fail "not renewed"
http 200 /api/v1/status
stop_web

echo "# the administrator's certificate"
new_certificate "$dir/own" 365
web_conf="certificate = $dir/own.crt"$'\n'"key = $dir/own.key" start_web
web_certificate=$dir/own.crt http 200 /api/v1/status
stop_web
cannot_start "cannot read $dir/none.key" "certificate = $dir/own.crt" "key = $dir/none.key"
cannot_start "do not match" "certificate = $dir/own.crt" "key = $dir/a/web/web.key"
cannot_start "set both certificate and key" "certificate = $dir/own.crt"
cannot_start "bad.conf:2: listen: must be an IP address and a port" "listen = 8443"
cannot_start "other than root" "listen = 127.0.0.1:0" "user = root"
expect 1 "$dir/none.conf" "$builddir/web/botella-web" --config "$dir/none.conf"

echo "# slow clients are disconnected, also if they keep sending"
web_conf='request-timeout = 2' start_web
grep -q "warning: request-timeout = 2 has no unit" "$dir/web.log" || fail "no warning"
drip() {
    printf '%b' "$1"
    while printf x 2>/dev/null; do sleep 0.2; done
}
is_dropped() { timeout 60 socat -t0 -,ignoreeof "$1" >"$2" 2>/dev/null || (($? != 124)); }
tls=OPENSSL:${web_url#*//},verify=0
is_dropped "TCP:${web_url#*//}" /dev/null </dev/null || fail "no handshake, but not dropped"
is_dropped "$tls" /dev/null </dev/null || fail "no request, but not dropped"
is_dropped "$tls" /dev/null < <(drip 'GET / HTTP/1.1\r\nX-Slow: ') || fail "slow headers"
head='POST /api/v1/session HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: 9999'
is_dropped "$tls" "$dir/last.out" < <(drip "$head\r\n\r\n") || fail "slow body"
says 'HTTP/1.1 408'
stop_web

echo "# idle connections hold up nobody, and are limited per address"
web_conf=$'request-timeout = 10min\nconnections-per-address = 100' start_web
idle=()
connect() {
    exec {fd}<>"/dev/tcp/127.0.0.1/${web_url##*:}"
    idle+=("$fd")
}
for _ in {1..90}; do connect; done
http 200 /api/v1/status
for _ in {1..20}; do connect; done
http 000 /api/v1/status 2>/dev/null
http 200 /api/v1/status --interface 127.0.0.2
for fd in "${idle[@]}"; do exec {fd}>&-; done
wait_until fetch "$web_url/"

echo "# more calls at once than botellad is given"
fetch --parallel --parallel-immediate --parallel-max 80 -H "Authorization: Bearer $token" \
    "$web_url/api/v1/events/list?limit=[1-400]" -o "$dir/many/#1" --create-dirs \
    -w '%{http_code}\n' 2>/dev/null | sort | uniq -c >"$dir/last.out"
is "$(xargs <"$dir/last.out")" "400 200" "statuses"

echo "# clients that leave are noticed, and a revoked token ends a quiet stream"
descriptors() { find "/proc/$web_pid/fd" -mindepth 1 | wc -l; }
has_descriptors() { (($(descriptors) <= $1)); }
stop_web
start_web
before=$(descriptors)
for _ in 1 2 3; do
    fetch -N --max-time 1 -H "Authorization: Bearer $token" "$web_url/api/v1/events" || :
done >/dev/null 2>&1
wait_until has_descriptors "$before"
open_socket events events
receives events stream.alive
a token revoke admin >/dev/null
ends events 'close 4401'
stop_web
