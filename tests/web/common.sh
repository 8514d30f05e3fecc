# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# What the tests of botella-web share.
source "$srcdir/tests/web/lib.sh"
need curl socat

start_web() {
    web_start "$dir/a" "$dir/console" || fail "botella-web does not start"
    running[web]=$web_pid
    ln -sf "$dir/a/web/web.log" "$dir/web.log"
}
stop_web() {
    unset 'running[web]'
    web_stop || fail "botella-web has not exited cleanly"
}

# new_token NAME OPTION...
new_token() { a token create "$@" --json | jq -er .token; }

fetch() {
    curl -sS --noproxy '*' --max-time 200 --expect100-timeout 200 --cacert "$web_certificate" "$@"
}

# http STATUS PATH [CURL-OPTION...]: with $token, if that is set.  The body is then in last.out, and
# the headers in last.head.
http() {
    local status
    status=$(fetch -o "$dir/last.out" -D "$dir/last.head" -w '%{http_code}' \
        ${token:+-H "Authorization: Bearer $token"} "${@:3}" "$web_url$2") || true
    is "$status" "$1" "status of $2 ${*:3}"
}
# post STATUS CALL JSON [CURL-OPTION...]
post() { http "$1" "/api/v1/$2" -H 'Content-Type: application/json' --data-binary "$3" "${@:4}"; }
has_header() { grep -qiE "^$1" "$dir/last.head" || fail "no header $1"; }
says() { grep -qF -- "$1" "$dir/last.out" || fail "the answer lacks: $1"; }

# Sends standard input as it is, and prints the answer until the server closes the connection.
raw() { timeout 200 socat -t0 -,ignoreeof "OPENSSL:${web_url#https://},verify=0" 2>/dev/null || :; }

# open_socket NAME PATH [HEADER...]: what it receives is in NAME.out, and its state in NAME.log.
open_socket() {
    rm -f "$dir/$1".{in,out,log}
    mkfifo "$dir/$1.in"
    perl "$srcdir/tests/web/websocket.pl" "$web_url/api/v1/$2" \
        ${token:+"Authorization: Bearer $token"} \
        "${@:3}" <>"$dir/$1.in" >"$dir/$1.out" 2>"$dir/$1.log" &
    running["$1"]=$!
    wait_until test -s "$dir/$1.log"
}
# send NAME FORMAT
send() { printf '%b' "$2" >"$dir/$1.in"; }
receives() { wait_until grep -qaF -- "$2" "$dir/$1.out"; }
# ends NAME TEXT: the WebSocket ends, and its last line begins so.
ends() {
    wait_until grep -qE '^(close|http|lost|killed)' "$dir/$1.log"
    wait "${running[$1]}"
    unset "running[$1]"
    [[ $(tail -n 1 "$dir/$1.log") == "$2"* ]] || fail "$1: $(<"$dir/$1.log"), expected $2"
}
close_socket() {
    kill "${running[$1]}"
    ends "$1" killed
}
# refused TEXT PATH [HEADER...]
refused() {
    open_socket refused "${@:2}"
    ends refused "$1"
}
