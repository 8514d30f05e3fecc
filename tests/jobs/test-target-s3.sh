#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The S3 target against MinIO, or $s3_server: conformance, paged listings, throttling, clocks,
# outages and TLS.
# shellcheck disable=SC2154,SC2034 # variables of target-faults.sh and s3-servers.sh
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/target-faults.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/s3-servers.sh"
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
need ip ss pgrep openssl curl faketime python3
install_s3_server
isolate
begin target-s3
prepare_servers
mount -t tmpfs -o size=2G tmpfs "$data"
start_s3
start_s3_proxy
coproc SHELL_PROCESS { exec "$builddir/tests/jobs/target-shell" 2>"$dir/shell.log"; }

# count_listed PATH: the names, and the sum of their sizes.
count_listed() {
    local answer
    sends list 0 "$1"
    read -r -t 200 answer <&"${SHELL_PROCESS[0]}"
    tr ' ' '\n' <<<"$answer" | awk -F= 'NF == 2 { n++; sum += $2 } END { print n, sum }'
}

for bucket in plain versioned locked; do
    new_bucket $bucket
    for url in "$base/$bucket" "$base/$bucket/a=b/c+d"; do
        TARGET_URL=$url TARGET_CREDENTIALS=$credentials "$builddir/tests/jobs/test-target" ||
            fail "the conformance test at $url"
    done
    [[ -z $(keys $bucket) ]] || fail "keys are left: $(keys $bucket)"
    [[ $bucket == versioned || -z $(versions $bucket) ]] ||
        fail "versions are left: $(versions $bucket)"

    echo "# $bucket: a prefix exists as long as it has a key, at any depth"
    asks ok open 100 "$credentials" "$base/$bucket"
    for key in a/gone/1 a/gone/2 a/kept/1 b/gone/1; do
        s3 -f -X PUT --data-binary 1 "$endpoint/$bucket/tree/$key"
    done
    for key in a/gone/1 a/gone/2 b/gone/1; do asks ok remove 0 "tree/$key"; done
    asks 'a=0 ok' list 0 tree
    asks 'kept=0 ok' list 0 tree/a
    asks 'ENOENT*' list 0 tree/b
    asks 'ENOENT*' size 0 tree/b/gone/1
    asks 'ENOENT*' put 1 tree/b/gone/1
    asks ok lock 0 tree/b
    asks 'EEXIST*' lock 0 tree/b
    asks 'a=0 b=0 ok' list 0 tree
    fault deny 1 max-keys
    asks ok open 100 "$credentials" "$faulty/$bucket"
    asks 'EACCES*' list 0 tree
    fault

    echo "# $bucket: a listing of several pages, some of which end between the versions of a key"
    s3 -f -X PUT --data-binary 1 "$endpoint/$bucket/many/f%2B[0001-1100]"
    if [[ $bucket == locked ]]; then
        s3 -f -X PUT --data-binary 22 "$endpoint/$bucket/many/f%2B[0001-1100]"
        s3 -f -X DELETE "$endpoint/$bucket/many/f%2B[0001-1100]"
    fi
    # The first page ends with the first of these in the bucket with locks, else with the second.
    for key in f%2B0333%20%C3%A9~%25 f%2B0998%20%C3%A9~%25 foreign%20%01%3C; do
        s3 -f -X PUT --data-binary 1 "$endpoint/$bucket/many/$key"
    done
    asks ok open 100 "$credentials" "$faulty/$bucket"
    count_listed many >"$dir/last.out"
    [[ $(<"$dir/last.out") == '1100 1100' ]] || fail "the listing"
    asks 1ok get 0 many/f+1100
    fault cut 1 'key-marker|continuation-token'
    asks 'BOT_EPROTO*cut off*' list 0 many
    fault deny 1 'key-marker|continuation-token'
    asks 'EACCES*AccessDenied*' list 0 many
    fault lose 1 .
    asks 'EREMOTEIO*404*' size 0 many/f+0001
    asks 'EREMOTEIO*404*' get 0 many/f+0001

    echo "# $bucket: throttling, and errors after a request has had its effect"
    for action in throttle limit fail-late; do
        fault "$action" 3 .
        asks ok mkdir 0 "$action/d"
        asks ok put $((3 << 20)) "$action/d/f"
        asks ok put 7 "$action/d/f"
        asks 'f=7 ok' list 0 "$action/d"
        asks ok remove 0 "$action/d/f"
        grep -q "^$action " "$dir/proxy.log" || fail "no request was affected"
    done
    fault
done

fault fail-late 1 'PUT .*/claim/'
sends lock 0 claim
wait_until grep -q 'PUT .*/claim/' "$dir/proxy.log"
fault
receives 'BOT_EUNKNOWN*' lock

echo "# lasting throttling is an outage"
asks ok retry 200
asks ok open 100 "$credentials" "$faulty/locked"
fault throttle 1 PUT
sends put 5 late
wait_until grep -q 'retrying.*late.*503 SlowDown' "$dir/shell.log"
fault
receives ok put

echo "# the server dies"
signal_server STOP
asks ok retry 200
sends put $((4 << 20)) later
stop_server
wait_until grep -q 'retrying.*later' "$dir/shell.log"
start_s3
receives ok put
s3 -f "$endpoint/locked/later" | cmp - <(head -c 4M /dev/zero)
asks ok retry 0
asks ok open 3 "$credentials" "$base/locked"
signal_server STOP
asks 'ETIMEDOUT*does not respond*' list 0 many
signal_server CONT

echo "# mistakes"
asks 'ENOENT*the bucket must exist*' open 100 "$credentials" "$base/none"
asks 'BOT_ECONFIG*access-key*' open 100 - "$base/plain"
(umask 077 && sed 's/^secret.*/&x/' "$credentials" >"$dir/wrong")
asks 'BOT_EAUTH*wrong access key*' open 100 "$dir/wrong" "$base/plain"
sed 's/^access.*/&x/' "$credentials" >"$dir/wrong"
asks 'BOT_EAUTH*wrong access key*' open 100 "$dir/wrong" "$base/plain"
{ cat "$credentials" && echo 'region = elsewhere'; } >"$dir/wrong"
[[ $s3_server != minio ]] || asks "EREMOTEIO*$s3_region*" open 100 "$dir/wrong" "$base/plain"
fault deny 1 object-lock
asks 'EACCES*s3:GetBucketObjectLockConfiguration*' open 100 "$credentials" "$faulty/locked"
fault redirect 1 .
asks 'BOT_ECONFIG*redirects*' open 100 "$credentials" "$faulty/locked"
s3_configure 'locked?object-lock=' "<ObjectLockConfiguration><ObjectLockEnabled>Enabled\
</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days>\
</DefaultRetention></Rule></ObjectLockConfiguration>"
asks ok open 100 "$credentials" "$base/locked"
asks 'BOT_ECONFIG*default retention*' put 1 new
asks 1ok get 0 many/f+0001

echo "# clocks"
skewed() {
    ASAN_OPTIONS=verify_asan_link_order=0 faketime -m --exclude-monotonic -f "$1" \
        "$builddir/tests/jobs/target-shell" <<<"open 100 $credentials $base/plain"
}
expect 0 "clock is 20 min ahead of the server's" skewed +20m
expect 0 "clock is 120 min behind the server's" skewed -2h
[[ $(skewed +10m) == ok && $(skewed -10m) == ok ]] || fail "10 minutes are too many"

[[ $s3_server == minio ]] || exit 0
echo "# TLS"
stop_server
endpoint=https://127.0.0.1:9000
start_s3
asks 'BOT_EAUTH*certificate*' open 100 "$credentials" s3://127.0.0.1:9000/plain
echo "ca-file = $dir/tls.crt" >>"$credentials"
TARGET_URL=s3://127.0.0.1:9000/plain/tls TARGET_CREDENTIALS=$credentials \
    "$builddir/tests/jobs/test-target" || fail "the conformance test with TLS"
