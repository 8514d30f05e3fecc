#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Single sign-on identifies a person by issuer and subject, and takes Microsoft's claims.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/access/provider.sh"
cluster lab a b
start_provider --domain example.org
bob='preferred_username: "bob@example.org"'

echo "# a grant follows the subject, not the name"
check a grant add user:bob@example.org administrator --cluster
expect 1 "your subject, 2," sign_on "{sub: \"2\", $bob}"
assert '.grants[0].sign_on == "unbound"' a grant ls
expect 2 "--subject takes" a directory rebind bob@example.org --subject 1
check a directory rebind user:bob@example.org --subject 1
signs_on_as administrator "{sub: \"1\", $bob}"
result '.user == "bob@example.org"'
session=$(field .token)
signs_on_as none "{sub: \"2\", $bob}"
signs_on_as administrator '{sub: "1", preferred_username: "robert"}'
pam_account "$dir/a/etc/botella" bob@example.org secret
assert '.role == "none"' login bob@example.org secret

echo "# a revocation finds the sessions, or fails"
expect 1 "bob@example.org" a session revoke bob
expect 0 "" b session revoke BOB@example.org
expect 3 "not logged in" as "$session" a whoami

echo "# the administrator passes the name on"
expect 0 "" a directory rebind user:bob@example.org
expect 1 "not bound" sign_on "{sub: \"2\", $bob}"
check a directory rebind user:bob@example.org --subject 2
signs_on_as administrator "{sub: \"2\", $bob}"
signs_on_as none "{sub: \"1\", $bob}"

echo "# a later grant does not go to an open session with that name"
signs_on_as none '{sub: "5", preferred_username: "fay"}'
session=$(field .token)
check a grant add user:fay@example.org operator --cluster
assert '.role == "none"' as "$session" a whoami
assert '.sessions | any(.user == "fay@example.org" and .subject == "5")' a session ls

echo "# what release 0.6.0 has stored keeps working, until the administrator changes it"
check a grant add user:gus@example.org operator --cluster
check a otp require on
stop_daemon b
stop_daemon a
for file in {a,b}/var/lib/botella/settings.json; do
    jq 'del(.entries[] | select(.key == "otp/invitations")) | del(.. | objects | .strict)' \
        "$file" >old.json
    cp old.json "$file"
done
start_daemon a
start_daemon b
wait_until set_provider --domain example.org
assert '.sign_on == "name"' a grant add user:gus@example.org operator --cluster
signs_on_as operator '{sub: "6", preferred_username: "gus"}'
signs_on_as none '{sub: "7", preferred_username: "gus"}'
check a grant add user:fay@example.org administrator --cluster
expect 1 "not bound" sign_on '{sub: "5", preferred_username: "fay"}'
enrolled hal
check a otp require off

echo "# claims of Entra ID and AD FS"
eve='sub: "3", preferred_username: "EXAMPLE\\eve"'
check a grant add EXAMPLE/operators@example.org operator --cluster
signs_on_as operator "{$eve, "'groups: "EXAMPLE\\operators"}'
signs_on_as none "{$eve, groups: [\"user:bob\", \"x,EXAMPLE/operators\"]}"
expect 1 "groups" sign_on "{$eve, _claim_names: {groups: \"src1\"}}"
check set_provider --domain example.org --user-claim email
expect 1 "" sign_on '{sub: "4", email: "dan@example.org"}'
check a grant add user:dan@example.org viewer --cluster
signs_on_as viewer '{sub: "4", email: "dan@example.org", xms_edov: true}'

echo "# a dead host blocks no rescue"
check a otp require on
power_off b
stop_daemon a
start_daemon a
enrolled ann "$(get .invitation a otp invite ann)"
session=$(field .token)
expect 0 "" a otp reset ann
expect 3 "not logged in" as "$session" a whoami
expect 0 "" a otp require off
expect 0 "" set_provider
