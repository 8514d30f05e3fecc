#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A TPM keeps its key through live migrations, after which the source's swtpm saves once more.
# SWTPM names another swtpm than the installed one.
# shellcheck disable=SC2317 # try calls the functions
: "${builddir:?}"
swtpm=${SWTPM:-swtpm}
command -v "$swtpm" >/dev/null || { echo "SKIP: no swtpm"; exit 77; }
# shellcheck source=tests/hypervisor/tpm-commands.sh
source "$(dirname "$0")/../hypervisor/tpm-commands.sh"

# start_tpm_vm NODE [OPTION...]: swtpm maps the state disk.  The BIOS is empty, so that only the
# test talks to the TPM.
start_tpm_vm() {
    rm -f "$work/$1".{tpm,qtest}
    on "$1" "$swtpm" socket --tpm2 --terminate --tpmstate "backend-uri=file://$state,mode=0600" \
        --ctrl "type=unixio,path=$work/$1.tpm" --pid "file=$work/$1.pid" &
    echo $! >"$work/$1.swtpm"
    wait_for test -S "$work/$1.tpm"
    start_vm "$1" -bios "$work/bios" -chardev "socket,id=tpm,path=$work/$1.tpm" \
        -tpmdev emulator,id=tpm,chardev=tpm -device tpm-tis,tpmdev=tpm \
        -qtest "unix:$work/$1.qtest,server=on,wait=off" -qtest-log /dev/null "${@:2}"
}

stop_tpm_vm() {
    stop_vm "$1"
    wait "$(<"$work/$1.swtpm")"
}

# register COMMAND: of QEMU's qtest protocol; sets $value.
register() {
    echo "$*" >&"${qtest[1]}"
    read -r -t 20 _ value <&"${qtest[0]}"
}

has_reply() { register readb 0xfed40018 && (((value & 0x90) == 0x90)); }

# tpm NODE COMMAND: sends it through the TIS registers, and prints the reply of a success.
tpm() (
    local command=${2// /} reply='' value at
    coproc qtest { socat - "UNIX:$work/$1.qtest"; }
    register writeb 0xfed40000 0x02
    register writeb 0xfed40018 0x40
    for ((at = 0; at < ${#command}; at += 2)); do
        register writeb 0xfed40024 "0x${command:at:2}"
    done
    register writeb 0xfed40018 0x20
    wait_for has_reply
    while has_reply; do
        register readb 0xfed40024
        reply+=${value: -2}
    done
    echo "$reply"
    [[ ${reply:12:8} == 00000000 ]]
)

# migrate FROM TO
migrate() {
    pve "$2" activate_storage san
    start_tpm_vm "$2" -S -incoming "unix:$work/migration-$2"
    monitor "$1" "migrate -d unix:$work/migration-$2"
    wait_for monitor "$1" 'info migrate' 'status: completed'
    monitor "$2" cont
    wait_for monitor "$2" 'info status' running
    # From version 0.8 on, swtpm sends itself this command when its QEMU ends.
    [[ $("$swtpm" --version) != *' 0.7.'* ]] || tpm "$1" "$tpm_shutdown_state"
    stop_tpm_vm "$1"
}

# boots_with_key NODE
boots_with_key() {
    start_tpm_vm "$1"
    tpm "$1" "$tpm_startup"
    [[ $(tpm "$1" "$tpm_use_key") == "$signature" ]]
}

a_key_survives_migrations() {
    local state signature
    cluster_up
    state=$(pve a path "$(pve a vdisk_alloc san 100 raw - 4096)")
    head -c 64K /dev/zero | tr '\0' '\364' >"$work/bios" # HLT
    start_tpm_vm a
    tpm a "$tpm_startup"
    tpm a "$tpm_create_key"
    tpm a "$tpm_keep_key"
    signature=$(tpm a "$tpm_use_key")

    echo "--- a clean shutdown on the target"
    migrate a b
    tpm b "$tpm_shutdown_clear"
    stop_tpm_vm b
    boots_with_key b

    echo "--- a crash of the target's swtpm, after the guest has stored a second key"
    migrate b a
    tpm a "$tpm_create_key"
    tpm a "${tpm_keep_key/81000001/81000002}"
    kill -KILL "$(<"$work/a.pid")"
    stop_vm a
    boots_with_key b
    [[ $(tpm b "${tpm_use_key/81000001/81000002}") == "$signature" ]]
    stop_tpm_vm b
}

all_tests() { try a_key_survives_migrations; }

# shellcheck source=tests/pve/nodes.sh
source "$(dirname "$0")/nodes.sh"
