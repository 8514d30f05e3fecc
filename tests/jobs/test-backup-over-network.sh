#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Backup, prune, verify, restore and export through each protocol, against its real server.
# shellcheck disable=SC2016 # nbdkit sets $uri
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/jobs/servers.sh"
PATH=$PATH:/usr/sbin:/sbin
need ss pgrep openssl nbdkit nbdcopy smbd ganesha.nfsd rpcbind vsftpd sshd
prepare_servers
limit_data 200M nfs
cluster bottle a --zone here
volume here a --size 1G
a create web memory=64M --disk 64M >/dev/null
disk=$dir/a/here/vms/web/disk0.img

# change_disk MIB_OFFSET MIB
change_disk() {
    dd if=/dev/urandom of="$disk" bs=1M seek="$1" count="$2" conv=notrunc,fsync status=none
}

for protocol in smb nfs ftp ftps sftp; do
    echo "# $protocol, after $SECONDS s"
    "start_$protocol"
    install -d -o store "$data/$protocol"
    url=$base/$protocol
    change_disk 1 6
    a job create "$protocol" schedule=manual guests=web "to=$url" "credentials=$credentials" \
        keep=1 retry-for=0 >/dev/null
    expect 0 "can write" a job test "$protocol"
    expect 0 ", full, " a job run "$protocol"
    change_disk 40 1
    from=(--from "$url" --credentials "$credentials")
    if [[ $protocol == nfs || $protocol == sftp ]]; then
        expect 0 "Pruned:" a job run "$protocol"
    else
        expect 0 ", incremental, " a job run "$protocol"
        expect 0 "stable storage" a backup prune "${from[@]}" --job "$protocol" --keep 1
        for marker in "$data/$protocol"/*/*/*/complete; do echo 1 >"$marker"; done
        expect 0 "deleted" a backup prune "${from[@]}" --job "$protocol" --keep 1
    fi
    is "$(a backup ls "${from[@]}" --json | jq -c '[.points[].kind]')" '["incremental"]'
    expect 0 "" a backup verify "${from[@]}"
    expect 0 "" a restore web "${from[@]}" --as "$protocol"
    cmp "$disk" "$dir/a/here/vms/$protocol/disk0.img"
    expect 0 "" a backup export web "${from[@]}" --run "nbdcopy \"\$uri\" '$dir/copy'"
    cmp "$disk" "$dir/copy"
    rm "$dir/copy"
    if grep -q ^password "$credentials"; then
        sed 's/^password.*/&x/' "$credentials" | (umask 077 && cat >"$dir/wrong")
        expect 3 "wrong user name" a backup run web --to "$url" --credentials "$dir/wrong"
        is "$(a snapshot ls web --json |
            jq '[.[].snapshot[:15]] | group_by(.) | map(length) | max')" 1
    fi
    stop_server
    expect 1 "unreachable" a job run "$protocol"
done
