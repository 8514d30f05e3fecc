#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Misleading replies: a listing is complete or an error, and "not found" is certain.  Host keys.
# shellcheck disable=SC2154,SC2317 # variables of other-servers.sh, which calls the functions
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$0")/other-servers.sh"

lists='MLSD|NLST|LIST' whole='a=2 b=2 c=2 sub=0 ok'
doubt='@(EIO|EREMOTEIO|EACCES|ENOTCONN|BOT_EPROTO) *'

start_directory() { write_credentials && base=$data; }
opens() { asks "${1:-ok}" open 100 "$credentials" "$base/root"; }

# with SERVER [ARGUMENT...]
with() {
    root=$data/root
    mkdir -p "$root/d/sub"
    echo x | tee "$root"/d/{a,b,c} >/dev/null
    chown -R store: "$root"
    "start_$1" "${@:2}"
    opens
}

refused_listing() {
    local code
    with pyftpdlib
    for code in 450 421 425 451 530 550; do
        fault "$lists reply $code No."
        asks "$doubt" list 0 d
        asks "$doubt" list 0 none
    done
    fault
    asks "$whole" list 0 d
}

truncated_listing() {
    with pyftpdlib
    fault "$lists ending 226 Output truncated to 4 matches"
    asks 'EIO*incomplete*truncated to 4*' list 0 d
    fault "$lists ending 226-Output truncated to 4 matches\r\n226 9 MB free"
    asks 'EIO*incomplete*' list 0 d
    fault "$lists ending 426 Aborted"
    asks "$doubt" list 0 d
    fault 'MLSD data type=file;size=2; a\r\ntype=file;size=2; b'
    asks 'BOT_EPROTO*cut off*' list 0 d
}

limit_of_pure_ftpd() {
    with pure_ftpd -L 10:5
    asks "$whole" list 0 d
    touch "$root"/d/{1..20}
    asks 'EIO*incomplete*truncated*' list 0 d
}

without_mlsd() {
    with pyftpdlib
    fault 'MLSD reply 500 Unknown' 'LIST data some text\r\n'
    asks "$whole" list 0 d
    fault 'SIZE.*/b reply 550 Busy'
    asks 'EACCES*d/b*' list 0 d
    fault 'NLST reply 550 No files found'
    asks ok list 0 d/sub
    asks "$doubt" list 0 d
}

refused_file() {
    local code
    with pyftpdlib
    for code in 550 450; do
        fault "SIZE|RETR|DELE reply $code Unavailable"
        asks "$doubt" get 0 d/a
        asks "$doubt" remove 0 d/a
        asks "$doubt" size 0 d/a
    done
    fault 'RETR data'
    asks "$doubt" get 0 d/a
}

lost_reply() {
    with pyftpdlib
    fault 'DELE lose'
    asks ok remove 0 d/a
    fault 'RNFR lose'
    asks ok put 1 d/a
    fault 'RNTO once 550 File exists' # as a server that renames over nothing
    asks ok put 5 d/a
    asks "${whole/a=2/a=5}" list 0 d
    fault 'RNTO lose'
    asks ok put 2 d/a
    asks "$whole" list 0 d
    fault 'MKD lose'
    asks ok mkdir 0 e
    fault 'MKD lose'
    asks 'BOT_EUNKNOWN*' lock 0 f
    asks 'EEXIST*' lock 0 f
}

group_without_a_name() {
    with "$@"
    chgrp -R 64124 "$root"
    asks "$whole" list 0 d
}

# sftp_listing FAULT
sftp_listing() {
    need "$python"
    subsystem="$python $dir/sftp-filter.py $dir/faults" with sftp
    fault "$1"
    if [[ $1 == broken ]]; then asks 'EIO*' list 0 d; else asks "$whole" list 0 d; fi
}

unsearchable_directory() {
    local mode
    with "$1"
    chown root "$root/d"
    for mode in 744 700; do
        chmod $mode "$root/d"
        asks "$doubt" get 0 d/a
        asks "$doubt" list 0 d/sub
        asks "@($doubt|$whole)" list 0 d
    done
    mkdir -m 700 "$root/lost+found"
    asks 'd=0 lost+found=0 ok' list 0 ''
}

# A directory was moved to another disk, which then goes away.
symbolic_link() {
    with "$1"
    mv "$root/d/sub" "$root/disk"
    ln -s ../disk "$root/d/sub"
    asks "$whole" list 0 d
    rmdir "$root/disk"
    asks "$doubt" list 0 d/sub
    asks "$doubt" get 0 d/sub/a
    asks "$doubt" list 0 d
}

vanished_root() {
    with "$1"
    rm -r "$root"
    asks 'ENOTCONN*' get 0 d/a
    asks 'ENOTCONN*' list 0 d
    asks 'ENOTCONN*' remove 0 d/a
}

unmounted_share() {
    [[ -f /etc/fstab ]] || skip "needs /etc/fstab"
    with directory
    echo "tmpfs $root/ tmpfs noauto 0 0" >"$dir/fstab"
    mount --bind "$dir/fstab" /etc/fstab
    opens 'ENOTCONN*is not mounted*'
    asks 'ENOTCONN*is not mounted*' open 100 - "$root/d"
    asks ok open 100 - "$data"
    mount "$root"
    opens
}

# known PATTERN LINE...: the answer with these lines in known_hosts.
known() {
    printf '%s\n' "${@:2}" >"$dir/known_hosts"
    opens "$1"
}

host_keys() {
    local type name='[127.0.0.1]:2222' rsa ecdsa ed25519 wrong
    for type in rsa ecdsa; do ssh-keygen -q -t $type -N '' -f "$dir/$type"; done
    with sftp "HostKey $dir/rsa" "HostKey $dir/ecdsa"
    rsa=$(<"$dir/rsa.pub") ecdsa=$(<"$dir/ecdsa.pub") ed25519=$(<"$dir/host.key.pub")
    wrong=$(<"$dir/user.key.pub")
    known ok "$name $rsa" "$name $ed25519"
    known ok "$name $rsa" "$name $ecdsa" "other $ed25519"
    ssh-keygen -q -H -f "$dir/known_hosts"
    opens
    known ok "$name $wrong" "$name $ed25519"
    known ok "$name $wrong" "$name $ecdsa"
    known ok nonsense "@cert-authority * $wrong" "nas,[127.0.*]:2222 $ed25519"
    known '@(ok|BOT_EAUTH*RSA needs*-t ed25519*)' "$name $rsa" # by the version of libssh2
    known 'BOT_EAUTH*has changed*known_hosts*' "$name $wrong"
    known 'BOT_EAUTH*is not in*' "[127.0.0.1]:22 $ed25519" "*,!$name $ed25519" "#,$name $ed25519"
    known 'BOT_EAUTH*revoked*' "$name $ed25519" "@revoked * $ed25519"
}

need vsftpd sshd smbd ganesha.nfsd
run_cases refused_listing truncated_listing limit_of_pure_ftpd without_mlsd refused_file \
    lost_reply 'group_without_a_name '{sftp,'ftp text_userdb_names=YES'} \
    'sftp_listing '{windows,bare,broken} 'unsearchable_directory '{ftp,sftp,smb,nfs} \
    'symbolic_link '{directory,ftp,sftp,nfs} 'vanished_root '{ftp,sftp,smb,nfs} unmounted_share \
    host_keys
