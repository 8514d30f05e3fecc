# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with servers.sh
# More file servers for servers.sh, and a way to run one case after another against them.

# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/target-faults.sh"
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
python=/usr/bin/python3 # the one with Debian's modules
as_store=(setpriv --reuid 64123 --regid 65534 --clear-groups)

need_module() { "$python" -c "import $1" 2>/dev/null || skip "needs python3-$1"; }

# fault LINE...: for ftp-server.py and sftp-filter.py.
fault() { printf '%s\n' "$@" >"$dir/faults"; }

# run_cases CASE...: each in namespaces of its own.  ONLY=PATTERN selects some.
# If a case lacks its server, the others still run, and the test is skipped unless one fails.
run_cases() {
    local each status failed=0 passed=0 skipped=''
    need ip ss pgrep openssl setpriv
    if [[ -n ${TARGET_CASE:-} ]]; then
        isolate
        begin target
        prepare_servers
        limit_data 32M "$TARGET_CASE"
        install -o store /dev/null "$dir/faults"
        install "$here"/*.py "$dir"
        coproc SHELL_PROCESS { exec "$builddir/tests/jobs/target-shell" 2>"$dir/shell.log"; }
        $TARGET_CASE
        return
    fi
    for each; do
        [[ $each =~ ${ONLY:-.} ]] || continue
        status=0
        # The runner reports the first SKIP line, which must be the one that names all cases.
        (
            set -o pipefail
            TARGET_CASE=$each "$here/../sandbox.sh" bash "$0" | sed -u "s/^SKIP: /$each: /"
        ) || status=$?
        case $status in
        0) echo "PASSED: $each" && passed=1 ;;
        77) echo "SKIPPED: $each" && skipped+="${skipped:+, }$each" ;;
        *) echo "NOT PASSED: $each" && failed=1 ;;
        esac
    done

    ((failed == 0)) || exit 1
    [[ -z $skipped ]] || skip "these cases could not run: $skipped"
    ((passed)) || fail "no case matches ONLY=${ONLY:-}"
    exit 0
}

use_ftp() {
    write_credentials 'user = store' "password = $password"
    base=ftp://127.0.0.1:2121
}

use_sftp() {
    ssh-keyscan -T 60 -p 2222 127.0.0.1 >"$dir/known_hosts" 2>/dev/null
    write_credentials 'user = store' "password = $password" "known-hosts = $dir/known_hosts"
    base=sftp://127.0.0.1:2222$data
}

start_pyftpdlib() {
    need_module pyftpdlib
    PASSWORD=$password serve 2121 "${as_store[@]}" "$python" "$dir/ftp-server.py" "$data" \
        "$dir/faults"
    use_ftp
}

# start_pure_ftpd [OPTION...]
start_pure_ftpd() {
    need pure-ftpd
    serve 2121 pure-ftpd -S 127.0.0.1,2121 -l unix -E -H -f none "$@"
    use_ftp
}

start_pure_ftpd_tls() {
    make_certificate
    start_pure_ftpd -Y 3 -2 "$dir/tls.crt,$dir/tls.key"
    echo "ca-file = $dir/tls.crt" >>"$credentials"
    base=ftps://127.0.0.1:2121
}

# serve_proftpd PORT [SETTING...]
serve_proftpd() {
    need proftpd
    printf '%s\n' "Port $1" 'DefaultAddress 127.0.0.1' 'SocketBindTight on' 'UseIPv6 off' \
        'UseReverseDNS off' 'AuthOrder mod_auth_unix.c' 'DelayTable none' 'WtmpLog off' \
        'User nobody' "ModulePath $(dirname "$(command -v proftpd)")/../lib/proftpd" "${@:2}" \
        >"$dir/proftpd.conf"
    serve "$1" proftpd -n -S 127.0.0.1 -c "$dir/proftpd.conf"
}

start_proftpd() {
    serve_proftpd 2121
    use_ftp
}

start_proftpd_sftp() {
    ssh-keygen -q -t ecdsa -m PEM -N '' -f "$dir/host.key"
    serve_proftpd 2222 'LoadModule mod_sftp.c' 'SFTPEngine on' "SFTPHostKey $dir/host.key" \
        'SFTPKeyBlacklist none'
    use_sftp
}

start_gesftpserver() {
    need sshd /usr/libexec/gesftpserver
    subsystem=/usr/libexec/gesftpserver start_sftp
}

start_dropbear() {
    need dropbear
    dropbearkey -t ed25519 -f "$dir/host.key" >/dev/null
    serve 2222 dropbear -F -E -p 127.0.0.1:2222 -r "$dir/host.key"
    use_sftp
}

start_impacket() {
    need_module impacket
    serve 4455 "${as_store[@]}" "$python" -c 'import sys
from impacket.smbserver import SimpleSMBServer
server = SimpleSMBServer("127.0.0.1", 4455)
server.addShare("SHARE", sys.argv[1])
server.setSMB2Support(True)
server.start()' "$data"
    write_credentials
    base=smb://127.0.0.1:4455/SHARE
}

# rclone serves the same directory for any path, and does not register with rpcbind.
# The call is PMAPPROC_SET of RFC 1833, for NFS and MOUNT.
start_rclone_nfs() {
    need rclone rpcbind
    [[ $(rclone serve --help) == *' nfs '* ]] || skip "needs rclone 1.65"
    start_rpcbind
    HOME=$dir serve 2049 rclone serve nfs "$data/root" --addr 127.0.0.1:2049 \
        --vfs-cache-mode writes --dir-cache-time 1s
    perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new("/run/rpcbind.sock") or die;
        for (100003, 100005) {
            print $s pack "N*", 0x80000038, $_, 0, 2, 100000, 2, 1, 0, 0, 0, 0, $_, 3, 6, 2049;
            read $s, $reply, 32;
        }'
    write_credentials
    base=nfs://127.0.0.1
}
