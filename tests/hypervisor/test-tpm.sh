#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The keys in a guest's TPM survive migration, failover, suspend and rollback.  From version 0.8 on,
# swtpm saves once more when its QEMU ends, which this imitates.  SWTPM names such a program to use
# instead of the installed one.
set -euo pipefail
# shellcheck source=tests/hypervisor/two-hosts.sh
source "$(dirname "$0")/two-hosts.sh"
# shellcheck source=tests/hypervisor/tpm-commands.sh
source "$(dirname "$0")/tpm-commands.sh"
need swtpm python3
[[ -z ${SWTPM:-} ]] || mount --bind "$SWTPM" /usr/bin/swtpm
two_hosts tpm
make_guest

# tpm HOST COMMAND: prints the reply, which has the result in its digits 13 to 20.
tpm() { inside "$1" web "tpm $2; xxd -p -c 256 /tmp/r"; }
succeeds() { [[ $(tpm "$@") == ????????????00000000* ]] || fail "the TPM refuses $2"; }
# store_key HOST NUMBER, has_key HOST NUMBER
store_key() {
    succeeds "$1" "$tpm_create_key"
    succeeds "$1" "${tpm_keep_key/81000001/8100000$2}"
}
has_key() { [[ $(tpm "$1" "${tpm_use_key/81000001/8100000$2}") == "$signature" ]]; }
has_keys() {
    local key
    for key in "${@:2}"; do has_key "$1" "$key" || fail "key $key is lost on $1"; done
}

# Maps the state as swtpm does.  When told, it stores a longer one, and prints what came of that.
last_save='
import errno, mmap, sys
with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as state:
    saved = state[:256] + b"late" + state[256:-4]
    print("mapped", flush=True)
    input()
    state[:] = saved
    try:
        state.flush()
        print("saved")
    except OSError as error:
        print(errno.errorcode[error.errno])'

# migrate FROM TO NAME KEY: the source's last save comes after the guest has stored KEY on TO.
migrate() {
    local outcome from to
    coproc late { python3 -c "$last_save" "$dir/$1/here/vms/web/tpm.state"; }
    exec {from}<&"${late[0]}" {to}>&"${late[1]}"
    read -r outcome <&"$from"
    expect 0 "" "$1" migrate web "$3"
    store_key "$2" "$4"
    echo >&"$to"
    read -r outcome <&"$from"
    [[ $outcome == EIO ]] || fail "the source's last save has ended with \"$outcome\""
    exec {from}<&- {to}>&-
}

# starts HOST
starts() {
    expect 0 "" "$1" start web
    booted "$1" web
}

expect 0 "" a create web memory=128M tpm=yes display=none "boot.kernel=$dir/vmlinuz" \
    "boot.initrd=$dir/initrd" "boot.append=console=ttyS0 quiet" --disk 16M
starts a
store_key a 1
signature=$(tpm a "$tpm_use_key")
[[ $signature == 8002000000350000000000000022* ]] || fail "no HMAC: $signature"
expect 0 "" a snapshot create web one

echo "# migration, and a start from the state that it has left"
migrate a b beta 2
has_keys b 1 2
succeeds b "$tpm_shutdown_state"
expect 0 "" b stop web
starts b
has_keys b 1 2

echo "# failover right after a migration"
migrate b a alpha 3
qemu=$(qemu_of a web)
kill_host a
kill -9 "$qemu"
wait_until runs_on b web beta
booted b web
has_keys b 1 2 3

echo "# suspend"
expect 0 "" b suspend web
starts b
has_keys b 1 2 3

echo "# rollback after a last save"
succeeds b "$tpm_shutdown_state"
expect 0 "" b stop web
expect 0 "" b rollback web one --yes
starts b
has_keys b 1
! has_key b 2 || fail "the TPM was not rolled back"
echo ok
