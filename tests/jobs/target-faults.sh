# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # variables of tests/cli/common.sh and servers.sh
# check_protocol NAME: the conformance test against a real server, then the ways in which it fails.

# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/../cli/common.sh"
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/servers.sh"
PATH=$PATH:/usr/sbin:/sbin
# The libraries have no frame pointers, so only the slow unwinder finds the suppressed functions.
export ASAN_OPTIONS=${ASAN_OPTIONS-}:fast_unwind_on_malloc=0
LSAN_OPTIONS=suppressions=$(realpath "$(dirname "${BASH_SOURCE[0]}")/leaks.supp")
export LSAN_OPTIONS

# asks PATTERN WORD...: a command for target-shell, whose answer must match.
asks() {
    sends "${@:2}"
    receives "$@"
}

sends() { echo "$*" >&"${SHELL_PROCESS[1]}"; }

# receives PATTERN WORD...
receives() {
    local answer
    read -r -t 200 answer <&"${SHELL_PROCESS[0]}" || fail "no answer to: ${*:2}"
    echo "$SECONDS s: ${*:2}: ${answer:0:1000}"
    # shellcheck disable=SC2053 # a pattern
    [[ $answer == $1 ]] || fail "expected $1"
    [[ $answer != *"$password"* ]] || fail "the message shows the password"
}

# only_kept: a failed write has left nothing behind, and has not touched the old object.
only_kept() {
    [[ $(ls "$root/d") == kept && $(stat -c %s "$root/d/kept") == 1000 ]] ||
        fail "unexpected files: $(ls -l "$root/d")"
}

check_storage_faults() {
    asks 'ENOENT*must exist*' open 100 "$credentials" "$url/none"
    asks ok open 100 "$credentials" "$url"
    asks ok mkdir 0 d
    asks ok put 1000 d/kept

    truncate -s 5G "$root/d/large"
    echo X >>"$root/d/large"
    chown store "$root/d/large"
    asks Xok get $((5 << 30)) d/large
    asks "kept=1000 large=$(((5 << 30) + 2)) ok" list 0 d
    asks ok remove 0 d/large

    asks 'ENOSPC*d/kept*the target is full*' put $((40 << 20)) d/kept
    only_kept
    asks ok put 1000 d/kept

    if [[ $protocol != directory ]]; then # root reads everything
        mkdir -m 700 "$root/closed"
        asks 'EACCES*' list 0 closed
        stop_server # it may hold files open for writing
    fi
    mount -o remount,ro "$data"
    [[ $protocol == directory ]] || "start_$protocol"
    asks 'E@(ROFS|ACCES)*read-only*' put 1 d/kept
    asks 'E@(ROFS|ACCES)*read-only*' mkdir 0 e
    asks 'E@(ROFS|ACCES)*read-only*' remove 0 d/kept
    asks ok get 999 d/kept
    only_kept
    mount -o remount,rw "$data"
}

check_server_faults() {
    stop_server
    asks 'ENOTCONN*unreachable*' put 1 d/kept
    asks 'ENOTCONN*unreachable*' list 0 d
    "start_$protocol"
    asks ok put 1000 d/kept

    asks ok open 8 "$credentials" "$url"
    signal_server STOP
    asks 'ETIMEDOUT*does not respond*' put $((8 << 20)) d/kept
    signal_server CONT
    asks ok open 100 "$credentials" "$url"
    asks 'kept=1000 *ok' list 0 d

    stop_server
    asks 'ENOTCONN*unreachable*' open 100 "$credentials" "$url"
    "start_$protocol"
    if grep -q ^password "$credentials"; then
        sed 's/^password.*/&x/' "$credentials" | (umask 077 && cat >"$dir/wrong")
        asks 'BOT_EAUTH*wrong user name*password*' open 100 "$dir/wrong" "$url"
    fi
}

# The server dies with a request in flight, and returns once the client has begun to wait.
check_outage() {
    asks ok retry 200
    asks ok open 100 "$credentials" "$url"
    signal_server STOP
    sends put $((4 << 20)) d/late
    stop_server
    wait_until grep -q 'retrying.*d/late.*unreachable' "$dir/shell.log"
    "start_$protocol"
    receives ok put
    cmp "$root/d/late" <(head -c 4M /dev/zero)
    asks ok remove 0 d/late
    [[ ! -e $dir/wrong ]] || asks 'BOT_EAUTH*)' open 100 "$dir/wrong" "$url"

    asks ok retry 1
    asks ok open 100 "$credentials" "$url"
    stop_server
    asks 'ENOTCONN*gave up after 1 s' list 0 d
    asks 'ENOTCONN!(*gave up*)' list 0 d
    "start_$protocol"
    asks ok retry 0
}

check_protocol() {
    protocol=$1
    need ip ss pgrep openssl
    isolate
    begin "target-$protocol"
    prepare_servers
    limit_data 32M "$protocol"
    root="$data/night's 100% é"
    mkdir "$root"
    chown store "$root"
    if [[ $protocol == directory ]]; then
        write_credentials
        base=file://$data
    else
        "start_$protocol"
    fi
    url="$base/night's 100%25 é"
    TARGET_URL=$url TARGET_CREDENTIALS=$credentials "$builddir/tests/jobs/test-target" ||
        fail "the conformance test"
    coproc SHELL_PROCESS { exec "$builddir/tests/jobs/target-shell" 2>"$dir/shell.log"; }
    check_storage_faults
    [[ $protocol == directory ]] || check_server_faults
    [[ $protocol == directory ]] || check_outage
}
