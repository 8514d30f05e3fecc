#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs every command of docs/guide/install.md on two Debian machines, and compares the output that
# the page shows.  Its hosts h1 and h2 are the machines m1 and m2.
# shellcheck source=tests/hosts/common.sh
. "$(dirname "$0")/common.sh"
command -v smbd >/dev/null || test_skip "needs smbd"

start_backup_server() {
    local share=$LAB_DATA/nas key
    mkdir -p "$share/backup"
    {
        printf '%s\n' '[global]' "interfaces = $LAN_OBSERVER" 'bind interfaces only = yes' \
            "log file = $share/log"
        for key in 'private dir' {lock,state,cache,pid}' directory' 'ncalrpc dir'; do
            echo "$key = $share"
        done
        printf '%s\n' '[backup]' "path = $share/backup" 'read only = no'
    } >"$share/smb.conf"
    printf 'sesame\nsesame\n' | smbpasswd -c "$share/smb.conf" -sa root >/dev/null
    lab_spawn net "$LAB_DIR/smbd.log" smbd -F --no-process-group -s "$share/smb.conf"
}

# Debian's installer sets up ifupdown.  The addresses that the image has configured remain.
use_ifupdown() {
    at "$1" 'systemctl -q mask --now systemd-networkd.socket systemd-networkd &&
        rm -rf /run/systemd/netif'
}

# What the page leaves to its reader.
prepare_first_host() {
    at m1 'useradd alice'
    printf '%32768s\1CD001\1%32761s' '' '' | tr ' ' '\0' |
        machine_ssh m1 'cat >debian-12-netinst.iso'
    machine_ssh m1 'install /dev/stdin /usr/local/bin/editor' <<'EDITOR'
#!/bin/sh
printf 'user = root\npassword = sesame\n' >"$1"
EDITOR
}

# Figures with their units, IDs and the widths of columns differ from run to run.
plain() {
    sed -E 's/\b[hm]1\b/hostA/g; s/\b[hm]2\b/hostB/g; s/\b[0-9a-f]{4,}\b|[0-9]+/0/g
        s/0(\.0)? ?([KMG]iB|B|ms|s|min)\b/0/g; s/ +/ /g; s/^ | $//g'
}

# run_line MACHINE COMMAND: leaves what it prints in $LAB_DIR/printed.
run_line() {
    local command=${2//h1/m1} status=0 wanted=0
    case $2 in
    'botella lun ls'*) admit m1 && admit m2 ;;
    'botella host ls') until_true 120 "both hosts" holds m1 'host ls' '.[1] | .in_ring' ;;
    'botella failover plan') until_true 120 "a failover plan" is_protected m2 ;;
    'botella qualify'*) wanted=4 ;;
    esac
    test_say "$1# $2"
    machine_ssh "$1" "${command// h2/ m2}" <<<"${token:-}" >"$LAB_DIR/printed" || status=$?
    [[ $2 != 'botella join --token'* ]] || token=$(<"$LAB_DIR/printed")
    [[ $2 == apt-get* || $2 == *--token* ]] || sed 's/^/| /' "$LAB_DIR/printed"
    ((status == wanted)) || test_fail "exit status $status"
}

machine_more_nets=(lan2)
bare_machines --array uml
start_backup_server
both copy_packages
both use_ifupdown
prepare_first_host

missing=()
mapfile -t lines < <(sed -n 's/^    //p' "$srcdir/docs/guide/install.md")
for line in "${lines[@]}"; do
    if [[ $line =~ ^h([12])#\ (.*) ]]; then
        run_line "m${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"
    elif [[ $line != ... ]] &&
        ! grep -qxF -- "$(plain <<<"$line")" <(plain <"$LAB_DIR/printed"); then
        missing+=("$line")
    fi
done
((${#missing[@]} == 0)) || test_fail "not printed:$(printf '\n%s' "${missing[@]}")"

runs_on m2 web || test_fail "web does not run on m2"
for path in '' manual/guide/install.html; do
    lab_net_on net curl -fsk --noproxy '*' -o /dev/null "https://$(machine_address m1):8443/$path"
done
both machine_hang_up
test_say passed
