#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Backups in buckets of MinIO, or $s3_server: a locked restore point outlasts deletion and
# overwriting with the root key, also the data that it shares with points whose locks have ended.
# shellcheck disable=SC2154,SC2034,SC2016 # variables of the sourced files; nbdkit sets $uri
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/hosts.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/servers.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/s3-servers.sh"
PATH=$PATH:/usr/sbin:/sbin
need jq ip ss pgrep openssl nbdkit nbdcopy curl faketime python3
install_s3_server
isolate
begin backup-s3
prepare_servers
mount -t tmpfs -o size=2G tmpfs "$data"
start_s3
start_s3_proxy
buckets=(plain versioned locked)
[[ $s3_server != rclone ]] || buckets=(plain)
for bucket in "${buckets[@]}"; do new_bucket "$bucket"; done
[[ $s3_server != minio ]] || limit_key "${buckets[@]}"
first_host
a create web memory=64M --disk 64M >/dev/null
disk=$dir/a/volume/vms/web/disk0.img

# scribble MIB_OFFSET MIB
scribble() {
    dd if=/dev/urandom of="$disk" bs=1M seek="$1" count="$2" conv=notrunc,fsync status=none
}
# use URL
use() {
    to=(--to "$1" --credentials "$credentials")
    from=(--from "$1" --credentials "$credentials")
}
# points FILTER: of backup ls.
points() { a backup ls "${from[@]}" --json | jq -cr ".points | $1"; }
# restores EXPECTED [OPTION...]
restores() {
    expect 0 "" a restore web "${from[@]}" --as check "${@:2}"
    cmp "$1" "$dir/a/volume/vms/check/disk0.img"
    expect 0 "" a delete check --all --yes
}
escape() { sed 's/@/%40/g; s/+/%2B/g' <<<"$1"; }
has_passed() { (($(date +%s) > $1 / 1000 + 1)); }
# delete_versions BUCKET: all that the server allows.
delete_versions() {
    local key version
    versions "$1" | while read -r key version; do
        s3 -X DELETE -H 'x-amz-bypass-governance-retention: true' \
            "$endpoint/$1/$(escape "$key")?versionId=$version" >/dev/null
    done
}

echo "# without locks"
for bucket in "${buckets[@]}"; do
    use "$base/$bucket/free+1"
    scribble 1 6
    expect 0 "(full, " a backup run web "${to[@]}"
    for _ in 1 2; do
        scribble 1 6
        expect 0 "pruned:" a backup run web "${to[@]}" --keep 1
        is '["incremental",null]' "$(points '[.[] | .kind, .locked_until_ms]')"
    done
    expect 0 "" a backup verify "${from[@]}"
    restores "$disk"
    expect 0 "deleted" a backup prune "${from[@]}" --at "$(points '.[0].point')"
    is free+1/default/.directory "$(keys "$bucket")"
    [[ $bucket != locked ]] || is free+1/default/.directory "$(versions locked | cut -d ' ' -f 1)"
    is '[]' "$(points .)"
done
for url in "$base/plain" "$dir/target"; do
    use "$url"
    expect 1 "needs an S3 bucket with Object Lock" a backup run web "${to[@]}" --lock-for 1d
done
[[ $s3_server != rclone ]] || exit 0
use "$base/locked/vault"
for time in 30 3m 0d 3651d -1d; do
    expect 2 "lock-for must be" a backup run web "${to[@]}" "--lock-for=$time"
done

echo "# a point with a short lock, and one with a long lock that shares its data"
scribble 10 40
expect 0 "locked until" a backup run web "${to[@]}" --lock-for 15s
old=$(points '.[0].point') old_until=$(points '.[0].locked_until_ms')
expect 3 "is locked until" a backup prune "${from[@]}" --at "$old"
scribble 60 1
a job create vault schedule=manual guests=web "to=$base/locked/vault" \
    "credentials=$credentials" keep=1 lock-for=30d >/dev/null
expect 0 "can write" a job test vault
expect 0 "Locked:   until" a job run vault
new=$(points '.[-1].point')
is '"incremental"' "$(points '.[-1].kind | tojson')"
is true "$(points '.[-1] | .locked_until_ms - .time_ms - 30 * 86400000 | 0 <= . and . < 600000')"
expect 0 "LOCKED UNTIL" a backup ls "${from[@]}"
cp "$disk" "$dir/locked.img"

echo "# a shorter lock shortens nothing, and a prune keeps what is locked"
scribble 10 1
expect 0 "locked restore points are kept" a backup run web "${to[@]}" --lock-for 15s --keep 1
wait_until has_passed "$(points '.[-1].locked_until_ms')"
has_passed "$old_until"
expect 0 "" a backup prune "${from[@]}" --keep 1
is "2 $new" "$(points '"\(length) \(.[0].point)"')"

echo "# everything is deleted, its locks shortened, overwritten, and deleted again"
soon=$(date -u -d '+3 seconds' +%FT%TZ)
versions locked | while read -r key version; do
    s3_configure "locked/$(escape "$key")?retention=&versionId=$version" \
        "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>$soon</RetainUntilDate></Retention>" \
        2>/dev/null || true
done
wait_until has_passed "$(date -d "$soon" +%s)000"
delete_versions locked
for key in $(versions locked | cut -d ' ' -f 1); do
    s3 -f -X PUT --data-binary garbage "$endpoint/locked/$(escape "$key")"
    s3 -f -X DELETE "$endpoint/locked/$(escape "$key")"
done
is "" "$(keys locked)"
expect 22 "" s3 -f -X DELETE "$endpoint/locked"
is "[\"$new\",\"ok\"]" "$(points '[.[] | .point, .state]')"
expect 0 "1 ok, 0 failed" a backup verify "${from[@]}"
restores "$dir/locked.img"
expect 0 "" a backup export web "${from[@]}" --run "nbdcopy \"\$uri\" '$dir/copy'"
cmp "$dir/locked.img" "$dir/copy"
expect 0 "" a backup copy "${from[@]}" --to "$dir/target"
scribble 20 1
expect 0 "Locked:" a job run vault
restores "$disk"
restores "$dir/locked.img" --at "$new"

if [[ $s3_server == minio ]]; then
    echo "# in MinIO an object hides the directory of its name, so the policy allows none"
    as_cluster() { as=cluster s3 "$@"; }
    key=$(versions locked | grep -o ".*/$new" | sed -n 1p)
    for key in "$key" "${key%/*}/data/$old" "${key%/*}/data" "${key%/*}" vault/default vault; do
        expect 0 AccessDenied as_cluster -X PUT --data-binary garbage "$endpoint/locked/$key"
        expect 0 AccessDenied as_cluster -X DELETE "$endpoint/locked/$key"
    done
    restores "$dir/locked.img" --at "$new"
    s3 -f -X PUT --data-binary garbage "$endpoint/locked/vault/default"
    expect 1 "is hidden by an object" a backup ls "${from[@]}" --session default
    delete_versions locked
    restores "$dir/locked.img" --at "$new"
fi

echo "# a copy is locked once, also if an earlier one has failed half-way"
use "$faulty/locked/copy"
copy=(backup copy --from "$dir/target" --to "$faulty/locked/copy" --to-credentials "$credentials")
fault deny 1 'PUT .*2\.pack\?retention'
expect 3 "stored, but not locked" a "${copy[@]}" --lock-for 1h
is '[null]' "$(points '[.[].locked_until_ms]')"
fault
expect 3 "is locked until" a backup prune "${from[@]}" --at "$new"
expect 0 "" a "${copy[@]}" --lock-for 1h
until=$(points '.[0].locked_until_ms')
expect 0 "" a "${copy[@]}" --lock-for 2h
is "$until" "$(points '.[0].locked_until_ms')"
delete_versions locked
restores "$dir/locked.img"

echo "# the cluster's configuration"
use "$base/locked/whole"
(umask 077 && openssl rand -base64 32 >"$dir/key")
expect 0 "locked until" a backup run --cluster-config "${to[@]}" --key-file "$dir/key" --lock-for 1h
delete_versions locked
expect 0 "was restored" on new cluster restore "${from[@]}" --key-file "$dir/key" --name new \
    --address 127.0.86.9
cmp "$dir"/{a,new}/etc/botella/pki/ca.key

echo "# a server that throttles, one that stores no lock, and one that enforces none"
use "$faulty/locked/faults"
fault throttle 7 .
expect 0 "locked until" a backup run web "${to[@]}" --lock-for 1h
restores "$disk"
fault ignore 1 'PUT .*\?retention'
expect 1 "does not store a lock" a backup run web "${to[@]}" --lock-for 1h
fault ignore 1 'DELETE .*/complete'
expect 1 "does not enforce Object Lock" a backup run web "${to[@]}" --lock-for 1h
is '[true,false,false]' "$(points '[.[] | has("locked_until_ms")]')"
fault

echo "# a host whose clock is wrong locks for no less, and prunes nothing early"
library=$(faketime -m now sh -c 'echo "$LD_PRELOAD"')
for skew in -10m +10m; do
    use "$base/locked/skew$skew"
    kill_hard a
    ASAN_OPTIONS=verify_asan_link_order=0 FAKETIME=$skew FAKETIME_DONT_FAKE_MONOTONIC=1 \
        LD_PRELOAD=$library "$builddir/daemon/botellad" --root "$dir/a" --stderr \
        >>"$dir/a.log" 2>&1 &
    running[a]=$!
    wait_until has_volume a
    began=$(date +%s)
    expect 0 "locked until" a backup run web "${to[@]}" --lock-for 5min
    is true "$(points ".[0].time_ms / 1000 - $began | fabs > 300")"
    is true "$(points ".[0].locked_until_ms / 1000 >= $began + 300")"
    expect 0 "locked restore points are kept" a backup run web "${to[@]}" --keep 1
done
