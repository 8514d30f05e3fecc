# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with tests/cli/common.sh and tests
# Real file servers, on the loopback interface of the test's own network namespace.
#
# Each start_PROTOCOL serves $data, and sets $base to its URL and $credentials to a file for it.

# shellcheck disable=SC2016 # characters that a parser might take for syntax
password='p#ss "w=rd\ $x'

# Runs the test again in a sandbox, unless it is in one.
isolate() {
    [[ -v BOTELLA_SANDBOX ]] || exec "$(dirname "${BASH_SOURCE[0]}")/../sandbox.sh" bash "$0" "$@"
    [[ $BOTELLA_SANDBOX ]] || skip "needs root, namespaces and cgroup version 2"
}

# Gives the sandbox its addresses and the user "store".
prepare_servers() {
    local file
    ip address add 127.0.0.2/8 dev lo # getaddrinfo() with AI_ADDRCONFIG ignores 127.0.0.1
    mkdir /run/sshd /run/rpcbind /run/empty /run/samba
    chmod 755 "$dir"
    data=$dir/data credentials=$dir/credentials
    mkdir "$data"
    grep -v '^store:' /etc/passwd >"$dir/passwd"
    echo "store:x:64123:65534::$data:/bin/sh" >>"$dir/passwd"
    echo "store:$(openssl passwd -6 -stdin <<<"$password"):19000:0:99999:7:::" >"$dir/shadow"
    for file in passwd shadow; do mount --bind "$dir/$file" "/etc/$file"; done
    chown store "$data"
}

# limit_data SIZE SERVERS: gives $data a filesystem of its own.  Ganesha 6 exports no tmpfs.
limit_data() {
    if [[ $2 != *nfs* ]]; then
        mount -t tmpfs -o "size=$1,uid=64123,mode=755" tmpfs "$data"
        return
    fi
    mke2fs -q -t ext4 -b 4096 -m 0 -O ^has_journal -E root_owner=64123:0 "$dir/data.img" "$1"
    mount -o loop "$dir/data.img" "$data"
    rmdir "$data/lost+found"
}

# write_credentials LINE...
write_credentials() { (umask 077 && printf '%s\n' "$@" >"$credentials"); }

listens() { [[ -n $(ss -Hltn "sport = :$1") ]]; }

# serve PORT COMMAND...
serve() {
    setsid "${@:2}" </dev/null >>"$dir/server.log" 2>&1 &
    running[server]=$!
    wait_until listens "$1"
}

descendants() {
    local child
    echo "$1"
    for child in $(pgrep -P "$1"); do descendants "$child"; done
}

# signal_server SIGNAL: the server and the processes of its connections.
# shellcheck disable=SC2046 # a list of numbers
signal_server() { kill "-$1" $(descendants "${running[server]}") 2>/dev/null || true; }

stop_server() {
    signal_server KILL
    kill_hard server
}

make_certificate() {
    [[ -e $dir/tls.crt ]] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 \
        -nodes -days 2 -subj /CN=server -addext subjectAltName=IP:127.0.0.1 \
        -keyout "$dir/tls.key" -out "$dir/tls.crt" 2>/dev/null
}

start_smb() {
    local key
    mkdir -p "$dir/samba"
    {
        printf '%s\n' '[global]' 'interfaces = 127.0.0.1' 'bind interfaces only = yes' \
            'smb ports = 4455' 'load printers = no' 'disable spoolss = yes' \
            "log file = $dir/smbd.log"
        for key in 'private dir' {lock,state,cache,pid}' directory' 'ncalrpc dir'; do
            echo "$key = $dir/samba"
        done
        printf '%s\n' '[the share]' "path = $data" 'read only = no'
    } >"$dir/smb.conf"
    printf '%s\n' "$password" "$password" | smbpasswd -c "$dir/smb.conf" -sa store >/dev/null
    serve 4455 smbd -F --no-process-group -s "$dir/smb.conf"
    write_credentials username=store "password=$password"
    base='smb://127.0.0.1:4455/the share'
}

nfs_is_registered() { rpcinfo -t 127.0.0.1 mountd 3 && rpcinfo -t 127.0.0.1 nfs 3; }

start_rpcbind() {
    if [[ -z ${running[rpcbind]:-} ]]; then
        rpcbind -f >>"$dir/server.log" 2>&1 &
        running[rpcbind]=$!
        wait_until listens 111
    fi
}

start_nfs() {
    start_rpcbind
    cat >"$dir/ganesha.conf" <<CONF
NFS_CORE_PARAM { Protocols = 3; Bind_addr = 127.0.0.1; Enable_NLM = false; Enable_RQUOTA = false;
                 Allow_Set_Io_Flusher_Fail = true; } # for version 6 in a container
NFSv4 { Graceless = true; RecoveryRoot = "$dir/ganesha"; }
NFS_KRB5 { Active_krb5 = false; }
EXPORT { Export_Id = 1; Path = "$data"; Pseudo = /data; Access_Type = RW; Squash = None;
         Protocols = 3; Attr_Expiration_Time = 0; FSAL { Name = VFS; } }
CONF
    serve 2049 ganesha.nfsd -F -f "$dir/ganesha.conf" -L "$dir/ganesha.log" -p "$dir/ganesha.pid"
    wait_until nfs_is_registered
    write_credentials 'uid = 64123' 'gid = 65534'
    base=nfs://127.0.0.1$data
}

# start_ftp [SETTING...]
start_ftp() {
    printf '%s\n' listen=YES listen_address=127.0.0.1 listen_port=2121 anonymous_enable=NO \
        local_enable=YES write_enable=YES secure_chroot_dir=/run/empty pam_service_name=vsftpd \
        seccomp_sandbox=NO delay_failed_login=0 "$@" >"$dir/vsftpd.conf"
    serve 2121 vsftpd "$dir/vsftpd.conf"
    write_credentials 'user = store' "password = $password"
    base=ftp://127.0.0.1:2121
}

start_ftps() {
    make_certificate
    start_ftp ssl_enable=YES "rsa_cert_file=$dir/tls.crt" "rsa_private_key_file=$dir/tls.key"
    echo "ca-file = $dir/tls.crt" >>"$credentials"
    base=ftps://127.0.0.1:2121
}

# [subsystem=COMMAND] start_sftp [SETTING...]
# shellcheck disable=SC2120 # the arguments are optional
start_sftp() {
    local key
    for key in host user; do
        [[ -e $dir/$key.key ]] || ssh-keygen -q -t ed25519 -N '' -f "$dir/$key.key"
    done
    echo "[127.0.0.1]:2222 $(<"$dir/host.key.pub")" >"$dir/known_hosts"
    printf '%s\n' 'ListenAddress 127.0.0.1:2222' "HostKey $dir/host.key" 'PidFile none' \
        "AuthorizedKeysFile $dir/user.key.pub" 'StrictModes no' 'UsePAM no' \
        "Subsystem sftp ${subsystem:-internal-sftp}" "$@" >"$dir/sshd.conf"
    serve 2222 "$(command -v sshd)" -D -e -f "$dir/sshd.conf"
    write_credentials 'user = store' "password = $password" "known-hosts = $dir/known_hosts"
    base=sftp://127.0.0.1:2222$data
}
