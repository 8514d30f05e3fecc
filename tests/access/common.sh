# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with the rig
# Ways to call host a as somebody else.
source "$srcdir/tests/access/accounts.sh"
need socat setpriv

# as TOKEN COMMAND...
as() { BOTELLA_TOKEN=$1 "${@:2}"; }
# new_token NAME [OPTION...]: prints it.
new_token() { a token create "$@" --json | jq -r .token; }
# login USER PASSWORD [OPTION...]: on host a.
login() { a login "$1" "${@:3}" <<<"$2"; }
denied() { expect 3 "permission denied" "$@"; }
# send: the lines of standard input go to host a's socket for users; prints the answers.
send() {
    socat -t 120 - "UNIX-CONNECT:$dir/a/run/botella/users.sock" | jq -c 'select(.progress | not)'
}

# subscribe NAME TOKEN: writes the token's events to $dir/NAME.events.
subscribe() {
    mkfifo "$dir/$1.fifo"
    socat - "UNIX-CONNECT:$dir/a/run/botella/users.sock" <>"$dir/$1.fifo" >"$dir/$1.events" &
    running["events-$1"]=$!
    jq -nc --arg auth "$2" '{id: 1, call: "rpc.events", args: {on: true, hints: true, $auth}}' \
        >"$dir/$1.fifo"
    wait_until grep -q '"result"' "$dir/$1.events"
}
