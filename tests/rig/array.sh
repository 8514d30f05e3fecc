# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # the files of the rig share variables
# tgt as an iSCSI array; source it after rig.sh.
iqn=iqn.2026-11.lab:array portal=127.0.89.250

tgt() { tgtadm --lld iscsi "$@"; }

start_array() {
    need tgtd tgtadm
    tgtd -f --iscsi "portal=$portal:3260" >"$dir/tgtd.out" 2>&1 &
    running["tgtd"]=$!
    wait_until tgt --op show --mode sys
    tgt --op new --mode target --tid 1 -T $iqn
    tgt --op bind --mode target --tid 1 -I ALL
}

# add_lun N: of the file $dir/lunN, which it creates if necessary.
add_lun() {
    [[ -e $dir/lun$1 ]] || truncate -s 512M "$dir/lun$1"
    tgt --op new --mode logicalunit --tid 1 --lun "$1" -b "$dir/lun$1"
}
lun() { echo "iscsi://$portal:3260/$iqn/$1"; }

# require_chap USER SECRET
require_chap() {
    tgt --op new --mode account --user "$1" --password "$2"
    tgt --op bind --mode account --tid 1 --user "$1"
}
