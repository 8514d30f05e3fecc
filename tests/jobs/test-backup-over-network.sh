#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Backup, prune, verify, restore and export through each protocol, against its real server.
# shellcheck disable=SC2154,SC2016 # variables of hosts.sh and servers.sh; nbdkit sets $uri
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/hosts.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/servers.sh"
PATH=$PATH:/usr/sbin:/sbin
need jq ip ss pgrep openssl nbdkit nbdcopy smbd ganesha.nfsd rpcbind vsftpd sshd
isolate
begin network
prepare_servers
limit_data 200M nfs
first_host
a create web memory=64M --disk 64M >/dev/null
disk=$dir/a/volume/vms/web/disk0.img

# scribble MIB_OFFSET MIB
scribble() {
    dd if=/dev/urandom of="$disk" bs=1M seek="$1" count="$2" conv=notrunc,fsync status=none
}

for protocol in smb nfs ftp ftps sftp; do
    echo "# $protocol, after $SECONDS s"
    "start_$protocol"
    install -d -o store "$data/$protocol"
    url=$base/$protocol
    scribble 1 6
    a job create "$protocol" schedule=manual guests=web "to=$url" "credentials=$credentials" \
        keep=1 retry-for=0 >/dev/null
    expect 0 "can write" a job test "$protocol"
    expect 0 ", full, " a job run "$protocol"
    scribble 40 1
    expect 0 "Pruned:" a job run "$protocol"
    from=(--from "$url" --credentials "$credentials")
    is '["incremental"]' "$(a backup ls "${from[@]}" --json | jq -c '[.points[].kind]')"
    expect 0 "" a backup verify "${from[@]}"
    expect 0 "" a restore web "${from[@]}" --as "$protocol"
    cmp "$disk" "$dir/a/volume/vms/$protocol/disk0.img"
    expect 0 "" a backup export web "${from[@]}" --run "nbdcopy \"\$uri\" '$dir/copy'"
    cmp "$disk" "$dir/copy"
    rm "$dir/copy"
    if grep -q ^password "$credentials"; then
        sed 's/^password.*/&x/' "$credentials" | (umask 077 && cat >"$dir/wrong")
        expect 3 "wrong user name" a backup run web --to "$url" --credentials "$dir/wrong"
        is 1 "$(a snapshot ls web --json |
            jq '[.[].snapshot[:15]] | group_by(.) | map(length) | max')"
    fi
    stop_server
    expect 1 "unreachable" a job run "$protocol"
done
