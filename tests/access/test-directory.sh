#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Logins against a Samba domain controller over LDAPS.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/access/common.sh"
source "$srcdir/lab/directory.sh"
directory_is_installed || skip "needs samba-ad-dc and samba-ad-provision"
at_end() { directory_stop; }
password='Se(r)et* ñ\1'

directory_start "$dir/ad" || fail "Samba does not start"
directory_user alice "$password"
directory_user "o(d)d" "$password"
directory_user gone "$password"
directory_tool user disable gone
directory_group "Web Team" alice
directory_group Operations "Web Team"
directory_group everybody "Domain Users"
directory_group strangers
cluster lab a
pam_account "$dir/a/etc/botella" rescue local-secret

echo "# only LDAPS, and only certificates"
expect 2 "not supported" a directory set ad.test ldap://127.0.0.1
expect 2 "PEM" a directory set ad.test "$DIRECTORY_URL" --ca "$dir/ad/tls/ca.key"
expect 2 "no directory is configured" login alice "$password" --realm directory

echo "# no password goes to a server whose certificate is not trusted, or is for another address"
directory_certificate "$dir/other" 127.0.0.1 2>/dev/null
expect 0 "" a directory set ad.test "$DIRECTORY_URL" --ca "$dir/other/ca.pem"
expect 1 "no domain controller can be used" login alice "$password"
expect 0 "certificate is not trusted" a status
expect 0 "" a directory set ad.test "$DIRECTORY_URL"
expect 1 "no domain controller can be used" login alice "$password"
socat TCP-LISTEN:636,bind=127.0.0.2,fork,reuseaddr TCP:127.0.0.1:636 &
running[alias]=$!
wait_until socat /dev/null TCP:127.0.0.2:636
expect 0 "" a directory set ad.test 127.0.0.2 --ca "$DIRECTORY_CA"
expect 1 "no domain controller can be used" login alice "$password"

echo "# the next server is asked; nested and primary groups count"
expect 0 "" a directory set AD.test "ldaps://127.0.0.1:1,$DIRECTORY_URL" --ca "$DIRECTORY_CA"
expect 0 "" a grant add OPERATIONS@ad.test operator --cluster
expect 0 "" a grant add strangers@ad.test administrator --cluster
expect 0 "" a grant add Operations administrator --cluster # a Unix group
for name in alice ALICE@AD.TEST 'AD\alice'; do
    expect 0 "" login "$name" "$password" --json
    is "$(field '.user, .kind, .role')" "alice@ad.test directory operator" "$name"
done
is "$(field '["Web Team", "Operations", "Domain Users", "everybody"] - [.groups[][:-8]] | .[]')" \
    "" "missing groups"
alice=$(field .token)
expect 0 "" as "$alice" a host ls
denied as "$alice" a failover disarm
expect 0 "" a status
! grep -q "directory login" "$dir/last.out" || fail "the alarm stays"

echo "# names stay text; wrong, empty and disabled"
expect 0 "" login "o(d)d" "$password" --json
is "$(field '.user, .role')" "o(d)d@ad.test none" "parentheses"
for name in gone nobody-here "*" "ali*" "alice)(cn=*" "alice)(" CN=alice,CN=Users,DC=ad,DC=test; do
    expect 3 "wrong user name or password" login "$name" "$password"
done
expect 3 "wrong user name or password" login alice ""
expect 3 "wrong user name or password" login alice wrong

role_of() { as "$1" a whoami --json | jq -r .role; }
check_directory() { expect 0 "" a directory check; }
service_account() {
    install -m 600 <(printf 'user = o(d)d\npassword = %s\n' "$1") \
        "$dir/a/etc/botella/directory.credentials"
}

echo "# a grant stays with the SID that it has first matched"
directory_tool group rename Operations --samaccountname=Platform
directory_group Operations "o(d)d"
odd=$(login "o(d)d" "$password" 2>/dev/null)
is "$(role_of "$odd")" none "a new group with the old name"
is "$(role_of "$(login alice "$password" 2>/dev/null)")" operator "the renamed group"
expect 3 "no longer has that name" a grant add operations@ad.test owner --tag web

echo "# without a service account that works there is an alarm, and nobody loses anything"
expect 1 "needs a service account" a directory check
service_account wrong
expect 1 "Invalid credentials" a directory check
expect 0 "cannot check whether accounts" a status
is "$(role_of "$alice")" operator "after a failed check"
# A change of the grants begins a round.
says() { [[ $(a status) == *"$1"* ]]; }
is_checking() { ! says "cannot check whether accounts"; }
expect 0 "" a grant add nobody viewer --cluster
wait_until says "to try again, correct directory.credentials"
service_account "$password"
expect 0 "" a grant rm nobody --cluster
wait_until is_checking
check_directory
expect 0 "is now platform@ad.test" a grant ls
expect 0 "" a grant ls --json
is "$(field '.grants[] | select(.sid) | .group')" "operations@ad.test strangers@ad.test" SIDs
expect 0 "" a directory rebind Operations@ad.test
check_directory
is "$(role_of "$odd") $(role_of "$alice")" "operator none" "after rebind"

echo "# open sessions follow the groups"
directory_tool group addmembers strangers "Web Team"
check_directory
is "$(role_of "$alice")" administrator "a new nested group"
kept=$(as "$alice" new_token kept --role viewer)

echo "# a closed account loses its sessions and tokens"
expect 0 "" a grant add user:gone@ad.test administrator --cluster
open_account() {
    session=$(login gone "$password" 2>/dev/null)
    token=$(as "$session" new_token first --role administrator)
    child=$(as "$token" new_token child --role viewer)
    check_directory
    is "$(role_of "$child")" viewer "the token of an open account"
}
is_closed() {
    for secret in "$session" "$token" "$child"; do
        expect 3 "not logged in" as "$secret" a whoami
    done
    expect 0 "token child was revoked: the account of its creator gone@ad.test is $1" a events
}
directory_tool user enable gone
open_account
subscribe gone "$session"
directory_tool user disable gone
wait_until grep -q session.ended "$dir/gone.events" # without a command
is_closed disabled
directory_tool user enable gone
open_account
directory_tool user setexpiry gone --days=0
check_directory
is_closed expired
directory_tool user setexpiry gone --noexpiry
open_account
directory_tool user delete gone
directory_user gone "$password"
check_directory
is_closed removed
is "$(role_of "$(login gone "$password" 2>/dev/null)")" none "a new user with the old name"

echo "# without the directory, sessions and local accounts go on"
directory_stop
expect 1 "no connection" a directory check
expect 0 "" as "$kept" a host ls
expect 1 "local accounts still work" login alice "$password"
expect 0 "" as "$alice" a host ls
expect 0 "" login rescue local-secret --realm local
expect 3 "wrong user name or password" login rescue wrong --realm local
expect 0 "alice@ad.test@a" a audit --user alice --outcome "done"
