#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Backups do not look safer than they are.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/web/common.sh"
need faketime socat

cluster c a b --zone z
volume v a b
stopped_guest a web tags=production
stopped_guest a db tags=Production
mkdir shared local
(umask 077 && echo first-passphrase >key && echo other-passphrase >other)

echo "# the key must open what is there"
expect 0 "" a target add t "$dir/shared" --key-file "$dir/key"
expect 0 "" a backup run web --to t
assert '.read_by == ["b"]' a target test t
expect 0 "" a target add wrong "$dir/shared/" --key-file "$dir/other"
expect 3 "guest web cannot be restored: wrong key" a target test wrong

echo "# a key over unencrypted points"
mkdir plain
expect 0 "" a backup run web --to "$dir/plain"
expect 0 "--allow-plain" a target add late "$dir/plain" --key-file "$dir/key"
expect 3 "botella target set late --allow-plain" a target test late
expect 3 "leave out --key-file" a target test "$dir/plain" --key-file "$dir/key"
expect 0 "" a target set late --allow-plain
expect 0 "" a target test late
expect 0 "" a backup run web --to late
expect 0 "is encrypted: use --key-file" a target test "$dir/plain"

echo "# a job that selects nothing says so"
for selector in tag=prodcution zone=y guests=wbe; do
    expect 0 "the job selects no" a job create none schedule=manual $selector "to=$dir/plain"
    expect 0 "the job selects no" a job test none
    expect 0 "Warning: job none: " a job ls
    expect 0 "" a job delete none --yes
done

echo "# exclusions follow the guest, not its name"
expect 0 "exclude: there is no guest bd" a job create most \
    schedule=manual all=yes exclude=db,bd to=t
expect 0 "" a rename db old
wait_until holds '.settings.exclude == "old,bd"' a job show most
assert '[.guests[].guest] == ["web"]' a job run most
assert '.uncovered == ["old"]' a job ls
expect 0 "" a rename old db
expect 0 "not excluded" a job set most exclude=db exclude-tag=production
assert '[.guests[].guest] == ["db"] and (.warnings | not)' a job set most exclude=
expect 2 "exclude-tag needs tag=" a job set most all= guests=web
expect 0 "" a job delete most --yes

echo "# over HTTP, that refusal is not the end of the session"
start_web
token=$(new_token admin --role administrator) post 409 target/test '{"to": "wrong"}'
token=expired post 401 target/test '{"to": "wrong"}'

echo "# guests without a job"
expect 0 "" a job create j schedule=manual tag=production to=t
assert '.uncovered == ["db"]' a job ls
wait_until alarm_says a "upper and lower case: db"

echo "# a target that is added again with another key"
mkdir vault
expect 0 "" a target add vault "$dir/vault" --key-file "$dir/key"
expect 0 "" a job create config schedule=manual guests=db cluster-config=yes to=vault
expect 0 "" a job run config
job_says() { holds "[.guests[0], .cluster_config] | map(.backup) == [$1]" a job show config; }
add_again() {
    expect 0 "" a job set config to=t
    expect 0 "" a target remove vault --force
    expect 0 "" a target add vault "$dir/vault" --key-file "$dir/$1"
    expect 0 "" a job set config to=vault
}
check job_says '"ok", "ok"'
add_again other
wait_until job_says '"damaged", "damaged"'
expect 0 "" a backup ls --from vault
expect 0 "no stored key opens it" a job show config
wait_until alarm_says b "of db, @cluster, or no stored key opens it"
add_again key
wait_until job_says '"ok", "ok"'

echo "# the configuration is gone from the target"
rm -r vault/default/@cluster.*
expect 0 "" a backup ls --from vault
check job_says '"ok", "missing"'
wait_until alarm_says b "no restore point of @cluster"
expect 0 "" a job run config
wait_until no_alarm a backup.missing
expect 0 "" a job delete config --yes

echo "# the console's login keeps SMB encryption, and a file decides for itself"
login() { (umask 077 && printf '%s\n' "user = u" "$@" >login); }
login "password = old" "encrypt = yes"
expect 0 "" a target add nas smb://127.0.0.1/share --credentials "$dir/login"
jq -nc '{id: 1, call: "target.set", args: {target: "nas", login: "user = u\npassword = encrypt"}}' |
    socat -t 60 - UNIX:a/run/botella/botellad.sock
wait_until grep -x "password = encrypt" a/run/botella/target.nas.login
check grep -x "encrypt = yes" a/run/botella/target.nas.login
login "password = new" "encrypt = no"
expect 0 "" a target set nas --credentials "$dir/login"
is "$(grep encrypt a/run/botella/target.nas.login)" "encrypt = no"

echo "# --at finds a point that follows one of a wrong clock"
for offset in +2y +0; do
    stop_daemon a
    start_daemon a with_clock $offset
    wait_until shares v a b
    expect 0 "" a backup run db --to t
done
day=$(get '[.points[].time_ms] | min / 1000 | strftime("%F")' a backup ls db --from t)
expect 0 "" a restore db --from t --at "$day" --as copy

echo "# a directory that each host has for itself"
# shellcheck disable=SC2016
with_own_folder() {
    exec unshare -m sh -c 'mount -t tmpfs own "$0" && exec "$@"' "$dir/local" "$@"
}
stop_daemon b
start_daemon b with_own_folder
wait_until shares v a b
wait_until holds 'all(.self or .network == "heard")' a host ls
expect 1 "same shared storage" a target test "$dir/local"
is "$(ls local/@jobs)" ""
