#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Local accounts by pam_unix, sessions, API tokens and Unix groups, on one host without volumes.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/access/common.sh"
need openssl
state=$dir/a/var/lib/botella
password='pä ss"w\ord'

# The accounts exist only in this mount namespace.
add_lines() {
    { cat "/etc/$1" && printf '%s\n' "${@:2}"; } >"$dir/$1"
    mount --bind "$dir/$1" "/etc/$1"
}
hash=$(openssl passwd -6 -stdin <<<"$password")
add_lines passwd t-{ann:x:61001,bob:x:61002,old:x:61003,open:x:61004}:61000::/:/bin/false
add_lines group t-staff:x:61000: t-ops:x:61005:t-ann
printf '%s\n' "t-"{ann,bob}":$hash:19000::::::" "t-old:$hash:19000:::::1:" t-open::19000:::::: \
    >"$dir/shadow"
mount --bind "$dir/shadow" /etc/shadow
cluster lab a
mkdir "$dir/a/etc/botella/pam.d"
printf '%s\n' "auth required pam_unix.so nullok nodelay" "account required pam_unix.so" \
    >"$dir/a/etc/botella/pam.d/botella"

echo "# a login has the account's groups, and no right without a grant"
ann=$(login t-ann "$password" 2>/dev/null)
expect 0 "" as "$ann" a whoami --json
is "$(field '.user, .kind, .role, (.groups | sort[])')" "t-ann local none t-ops t-staff" "session"
denied as "$ann" a list
expect 0 "has the role viewer on the cluster" a grant add t-ops viewer --cluster
expect 0 "" as "$ann" a host ls
denied as "$ann" a failover disarm
denied as "$ann" a grant add t-ops administrator --cluster

echo "# wrong, empty and expired credentials"
for try in "t-ann:wrong" "t-ann:" "t-open:" "t-open:x" "t-old:$password" "t-none:$password" \
    "*:$password"; do
    expect 3 "wrong user name or password" login "${try%%:*}" "${try#*:}"
done
for token in "" x "${ann%?}x" bta.x. "bta..$ann"; do
    expect 3 "not logged in" as "$token" a list
done
is "$(send <<<'{"id":1,"call":"status","args":{"auth":null}}' | jq -r .error.code)" BOT_EAUTH null
is "$(send <<<'{"id":1,"call":"rpc.events","args":{"on":true,"auth":7}}' | jq -r .error.code)" \
    BOT_EAUTH "subscription"
is_refused() { ! as "$1" a whoami; }
wait_until is_refused "$(login t-ann "$password" --seconds 1 2>/dev/null)"

echo "# guessing is throttled, also in parallel, and for one account only"
jq -nc 'range(8) | {id: ., call: "session.login", args: {user: "t-bob", password: "guess"}}' |
    send >"$dir/last.out"
is "$(jq -r .error.code "$dir/last.out" | sort | uniq -c | xargs)" "5 BOT_EAUTH 3 EAGAIN" "guesses"
expect 0 "" login t-ann "$password"

echo "# a session outlives botellad, but not a logout or its revocation"
kill_hard a
start_daemon a
expect 0 t-ann as "$ann" a whoami
subscribe ann "$ann"
expect 0 "" as "$ann" a logout
expect 3 "not logged in" as "$ann" a whoami
wait_until grep -q session.ended "$dir/ann.events"
ann=$(login t-ann "$password" 2>/dev/null)
expect 0 t-ann a session ls
expect 0 "Sessions ended: 2" a session revoke t-ann
expect 3 "not logged in" as "$ann" a whoami

echo "# API tokens"
robot=$(new_token robot --role administrator --expires 90d)
expect 0 "" as "$robot" a failover disarm
expect 1 "revoke it first" a token create robot
expect 2 "--expires" a token create other --expires never
expect 2 "--groups" a token create other --groups user:root
expect 0 "" a token ls --json
is "$(field '.tokens[] | .name, .role, (.expires_ms - .created_ms) / 86400000, .sha256')" \
    "robot administrator 90 null" "token ls"
expect 0 "" a token revoke robot
expect 3 "not logged in" as "$robot" a list
denied as "$(new_token robot)" a list
expect 3 "not logged in" as "$robot" a list
wait_until is_refused "$(new_token brief --expires 1s)"

echo "# a local user has the groups of the process, or those of a stored session"
install -m 755 "$builddir/cli/botella" "$dir/botella"
install -d -o 61002 "$dir/home"
chmod a+x "$dir/a" "$dir"/a/{etc,run}{,/botella}
bob() {
    HOME=$dir/home setpriv --reuid 61002 --regid 61000 "${groups[@]}" "$dir/botella" "$@" \
        --root "$dir/a"
}
groups=(--groups 61005)
expect 0 "Cluster lab" bob status
groups=(--clear-groups)
denied bob status
bob login t-ann <<<"$password" >/dev/null
is "$(stat -c %a "$dir/home/.botella/session-a")" 600 "mode of the session"
expect 0 "Cluster lab" bob status
expect 0 "" bob logout
denied bob status

echo "# a locked or removed account loses its sessions and tokens"
expect 0 "" a grant add t-ops administrator --cluster
ann=$(login t-ann "$password" 2>/dev/null)
anns=$(as "$ann" new_token anns --role viewer)
groups=(--groups 61005)
bobs=$(bob token create bobs --role viewer --json | jq -r .token)
rewrite() { sed "$2" "$dir/$1" >"$dir/rewritten" && cat "$dir/rewritten" >"$dir/$1"; }
rewrite shadow 's/^t-ann:/&!/'
expect 0 "" a directory check
expect 3 "not logged in" as "$ann" a list
expect 3 "not logged in" as "$anns" a list
expect 0 "" as "$bobs" a list
rewrite passwd /^t-bob:/d
expect 0 "" a directory check
expect 3 "not logged in" as "$bobs" a list

echo "# tokens of 0.2.0 follow their creators, or raise an alarm"
rewrite shadow 's/^t-ann:!/t-ann:/'
ann=$(login t-ann "$password" 2>/dev/null)
parent=$(as "$ann" new_token parent --role administrator)
child=$(as "$parent" new_token child --role administrator)
expect 0 "" as "$(new_token gone --role administrator)" new_token orphan
expect 0 "" a token revoke gone
expect 0 "" as "$ann" new_token abroad --groups abroad
kill_hard a
jq 'walk(if type == "object" and .sha256 then
        if .account.root and (.created_by | startswith("token:") | not)
        then .created_by = "root@a" else . end |
        if .groups == ["abroad"] then .account.host = "left" else del(.account) end
    else . end)' "$state/settings.json" >"$dir/rewritten"
cp "$dir/rewritten" "$state/settings.json"
start_daemon a
grandchild=$(as "$child" new_token grandchild --role viewer)
expect 1 "cannot be checked: abroad, orphan" a directory check
expect 0 "cannot be checked: abroad, orphan" a status
for name in abroad orphan; do expect 0 "" a token revoke $name; done
expect 0 "" as "$grandchild" a list
rewrite shadow '/^t-ann:/s/:$/1:/'
expect 0 "" a directory check
for token in "$parent" "$child" "$grandchild"; do expect 3 "not logged in" as "$token" a list; done

echo "# an account that is not in /etc/passwd is checked by PAM"
pam_says() {
    printf '%s\n' "auth required pam_permit.so" "account required pam_debug.so acct=$1" >"$dir/pam"
    mv "$dir/pam" "$dir/a/etc/botella/pam.d/botella"
}
pam_says success
expect 0 "" a grant add user:t-far administrator --cluster
far=$(login t-far any 2>/dev/null)
fars=$(as "$far" new_token fars --role viewer)
expect 0 "" a directory check
pam_says authinfo_unavail
expect 1 "PAM, user t-far" a directory check
expect 0 "" as "$far" a list
for status in user_unknown auth_err perm_denied; do
    pam_says $status
    expect 1 "fars; PAM does not know user t-far" a directory check
    expect 3 "not logged in" as "$far" a list
    expect 0 "" as "$fars" a list
done
pam_says acct_expired
expect 0 "" a directory check
expect 3 "not logged in" as "$fars" a list

echo "# the audit log has all that, and no secret"
expect 0 "" a audit --user t-ann --call failover --json
is "$(field '.records[] | .actor, .outcome')" "t-ann@a denied" "a denied call"
expect 0 "" a audit --user token:robot --outcome "done" --since 1d --json
is "$(field '.records[] | .actor, .call')" "token:robot@a failover.disarm" "a token's call"
expect 0 "" a audit --user t-old --json
is "$(field '.records[] | .call, .outcome')" "session.login denied" "a failed login"
expect 0 "grant add t-ops viewer cluster=true" a audit --limit 1000
! grep -rF -e 'ss"w' -e 'ss\"w' -e "${ann##*.}" -e "${robot##*.}" "$state" "$dir/a.log" \
    "$dir/a/run/botella/sessions.json" || fail "a secret is stored"
