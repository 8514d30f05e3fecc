#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# One-time codes and recovery codes for `botella login`, on two hosts; oathtool is the phone.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/access/provider.sh"
cluster lab a b
for host in a b; do pam_account "$dir/$host/etc/botella" ann secret; done
with_code() { "$1" login ann "${@:3}" <<<"secret"$'\n'"$2"; }
code_at() { oathtool --totp --base32 --now "@$1" "$key"; }
offered_key() { sed -n 's/.*authenticator app: //p' "$dir/last.err" | grep .; }
invite() { get .invitation a otp invite "$1"; }
# enroll TIME: gives the invitation, and answers the key that is shown with its code for TIME.
enroll() {
    {
        printf '%s\n' secret "$invitation"
        wait_until offered_key
        key=$(offered_key) code_at "$1"
    } | a login ann --enroll --json
}

echo "# requiring a code ends the sessions without one"
old=$(login ann secret 2>/dev/null)
expect 0 "ann" as "$old" a whoami
wait_until a grant add user:ann administrator --cluster
expect 3 "lock you out" as "$old" a otp require on
early=$(ask session.enroll '{"user": "ann", "password": "secret"}' | jq -r .secret)
check a otp require on
expect 3 "not logged in" as "$old" a whoami
expect 3 "login --enroll" login ann secret

echo "# a password alone sets up no factor, not even with an earlier offer"
expect 3 "otp invite ann" login ann secret --enroll
expect 3 "no second factor yet" with_code a "$(key=$early code_at "$(date +%s)")"
replaced=$(invite ann)
invitation=$(invite ann)
for wrong in "" "$replaced" "$(invite bob)"; do
    expect 3 "valid invitation" with_code a "$wrong" --enroll
done

echo "# the first code activates the secret"
expect 3 "wrong user name" login ann wrong --enroll
now=$(date +%s)
expect 3 "code is wrong" enroll $((now - 90))
expect 0 "" enroll "$now"
key=$(offered_key)
read -ra recovery <<<"$(field '.recovery_codes[]')"
is "${#recovery[@]}" 10 "recovery codes"
expect 1 "has a second factor" login ann secret --enroll

echo "# no host takes a code twice, nor a code without the password"
for host in a b; do expect 3 "has been used" with_code $host "$(code_at "$now")"; done
expect 3 "needs a one-time code" login ann secret
expect 3 "wrong user name" login ann "wrong"$'\n'"$(code_at $((now + 30)))"
expect 0 "bts." with_code b "$(code_at $((now + 30)))"
expect 0 "bts." with_code a "${recovery[0]^^}"
expect 3 "has been used" with_code b "${recovery[0]}"
with_code a "${recovery[1]}" >"$dir/one" 2>&1 &
with_code b "${recovery[1]}" >"$dir/other" 2>&1 || true
wait $! || true
is "$(cat "$dir/one" "$dir/other" | grep -c '^bts\.')" 1 "sessions for one code on two hosts"
expect 0 "" a otp show --json
is "$(field '.required, .users[].recovery_codes')" "true 8" "the state"
! grep -r -e "$key" -e "${recovery[0]}" -e "$invitation" "$dir"/*.log \
    "$dir"/?/var/lib/botella/*.jsonl || fail "a secret was logged"

echo "# the right password does not reset the count of wrong codes"
for _ in 1 2 3 4 5 6; do
    with_code b 000000 2>/dev/null && fail "a wrong code was accepted"
    with_code b "" 2>/dev/null && fail "no code was needed"
done
expect 1 "too many failed logins" with_code b "${recovery[2]}"

echo "# root gets back in"
a otp require off >/dev/null
expect 3 "needs a one-time code" login ann secret
a otp reset ann >/dev/null
expect 0 "bts." login ann secret

echo "# an invitation works once"
check a otp require on
expect 3 "valid invitation" with_code a "$invitation" --enroll
