# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# A Samba domain controller for the domain ad.test (AD), to be sourced.  Needs root.
#
#     directory_start "$dir/ad"
#     directory_user alice PASSWORD
#     directory_group web-team alice
#     botella directory set ad.test "$DIRECTORY_URL" --ca "$DIRECTORY_CA"
#
# It listens on ports 389 and 636 of one address, so run it in a network namespace of the test's
# own, or name one in DIRECTORY_NETNS.

directory_is_installed() {
    type samba samba-tool openssl &>/dev/null && [[ -d /usr/share/samba/setup/ad-schema ]]
}

directory_run() {
    if [[ -n ${DIRECTORY_NETNS-} ]]; then
        exec ip netns exec "$DIRECTORY_NETNS" "$@"
    fi
    exec "$@"
}

# directory_certificate FOLDER ADDRESS: a new CA (ca.pem), and the server's key and certificate.
directory_certificate() {
    local new=(openssl req -x509 -newkey rsa:2048 -nodes -days 3650)
    mkdir -p "$1"
    "${new[@]}" -subj "/CN=Test CA" -keyout "$1/ca.key" -out "$1/ca.pem" &&
        "${new[@]}" -subj /CN=dc1.ad.test -CA "$1/ca.pem" -CAkey "$1/ca.key" \
            -addext "subjectAltName=IP:$2" -addext basicConstraints=CA:FALSE \
            -keyout "$1/key.pem" -out "$1/cert.pem" &&
        chmod 600 "$1/key.pem"
}

# directory_start FOLDER [ADDRESS]: provisions the domain unless FOLDER has one.  Sets DIRECTORY_URL
# and DIRECTORY_CA.  Its log is FOLDER.log.
directory_start() {
    local address=${2:-127.0.0.1} until
    directory_folder=$1
    # shellcheck disable=SC2034 # for the caller
    DIRECTORY_URL=ldaps://$address
    DIRECTORY_CA=$1/tls/ca.pem
    [[ -f $1/private/sam.ldb ]] || directory_provision "$1" "$address" >"$1.log" 2>&1 || return
    directory_run samba -i -M single -s "$1/etc/smb.conf" </dev/null >>"$1.log" 2>&1 &
    directory_pid=$!
    until=$((SECONDS + 240))
    until (directory_run openssl s_client -connect "$address:636" -CAfile "$DIRECTORY_CA" \
        -verify_return_error) </dev/null >/dev/null 2>&1; do
        kill -0 "$directory_pid" 2>/dev/null && ((SECONDS < until)) || return
        sleep 0.2
    done
}

directory_provision() {
    local option options=()
    directory_certificate "$1/tls" "$2" || return
    : >"$1/empty.conf"
    for option in "server services=ldap" "interfaces=$2/32" "bind interfaces only=yes" \
        "tls keyfile=$1/tls/key.pem" "tls certfile=$1/tls/cert.pem" "tls cafile=$1/tls/ca.pem" \
        "pid directory=$1" "ncalrpc dir=$1/ncalrpc" "log file=$1/samba.log" \
        "posix:eadb=$1/eadb.tdb" "vfs objects=dfs_samba4 acl_xattr xattr_tdb"; do
        options+=("--option=$option")
    done
    samba-tool domain provision -s "$1/empty.conf" --targetdir="$1" --realm=AD.TEST --domain=AD \
        --host-name=dc1 --host-ip="$2" --server-role=dc --dns-backend=NONE "${options[@]}" &&
        directory_tool domain passwordsettings set --complexity=off --min-pwd-length=1
}

directory_tool() {
    samba-tool "$@" -s "$directory_folder/etc/smb.conf" \
        -H "$directory_folder/private/sam.ldb" >>"$directory_folder.log" 2>&1
}

# directory_user NAME PASSWORD
directory_user() { directory_tool user create "$1" "$2"; }

# directory_group NAME [MEMBER...]: a member is a user or another group.
directory_group() {
    local IFS=,
    directory_tool group add "$1" || return
    (($# == 1)) || directory_tool group addmembers "$1" "${*:2}"
}

directory_stop() {
    [[ -n ${directory_pid-} ]] || return 0
    kill -9 "$directory_pid" 2>/dev/null || true
    wait "$directory_pid" 2>/dev/null || true
    directory_pid=
}
