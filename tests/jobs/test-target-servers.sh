#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The conformance test and a long listing, against several servers of each protocol.  Debian's
# Pure-FTPd and ProFTPD conflict with vsftpd, and its rclone has no NFS server: they are skipped
# unless you unpack them elsewhere and extend PATH.
# shellcheck disable=SC2154,SC2317 # variables of other-servers.sh, which calls the functions
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/other-servers.sh"

conforms() {
    local n last=3499 expected= # more than fit into one reply
    [[ $1 != impacket ]] || last=1499 # its split replies are malformed, and libsmbclient aborts
    install -d -o store "$data"/{root,many}
    for ((n = 1000; n <= last; n++)); do
        echo >"$data/many/$n"
        expected+="$n=1 "
    done
    "start_$1"
    TARGET_URL=$base/root TARGET_CREDENTIALS=$credentials "$builddir/tests/jobs/test-target" ||
        fail "the conformance test"
    mv "$data/many" "$data/root"
    [[ $1 != rclone_nfs ]] || sleep 2 # its cache expires
    asks ok open 100 "$credentials" "$base/root"
    asks "${expected}ok" list 0 many
}

need vsftpd sshd smbd ganesha.nfsd
run_cases 'conforms '{ftps,pyftpdlib,pure_ftpd,pure_ftpd_tls,proftpd} \
    'conforms '{sftp,gesftpserver,dropbear,proftpd_sftp,smb,impacket,nfs,rclone_nfs}
