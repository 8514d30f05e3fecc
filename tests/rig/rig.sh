# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# The rig for tests with botellad: real daemons, volumes on files, and QEMU.  Source it first; the
# test then runs in a sandbox, in the temporary folder $dir.  See docs/internals/testing.md.
#
# A test that mounts nothing and starts no guest may set rootless=1 beforehand.
set -Eeuo pipefail
srcdir=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
BASH_ARGV0=$(realpath "$0")
# shellcheck source=tests/cli/common.sh
source "$srcdir/tests/cli/common.sh"
export srcdir builddir
[[ -v BOTELLA_SANDBOX ]] || exec "$srcdir/tests/sandbox.sh" "$BASH" "$0" "$@"

need jq
if [[ -z ${rootless:-} ]]; then
    [[ -z ${BOTELLA_NO_SYSTEM:-} ]] || skip "BOTELLA_NO_SYSTEM is set"
    [[ $BOTELLA_SANDBOX ]] || skip "needs root, namespaces and cgroup version 2"
    { [[ -c /dev/fuse ]] && : <>/dev/fuse; } 2>/dev/null || skip "needs /dev/fuse"
    need qemu-system-x86_64
fi
[[ -z $BOTELLA_SANDBOX ]] || port=7421
# No test expects this exit status.  Some preload a library.  A large quarantine slows fork() down.
export ASAN_OPTIONS=exitcode=86:verify_asan_link_order=0:quarantine_size_mb=16:${ASAN_OPTIONS:-}
export UBSAN_OPTIONS=exitcode=86:print_stacktrace=1:${UBSAN_OPTIONS:-}

source "$srcdir/tests/rig/assertions.sh"
source "$srcdir/tests/rig/hosts.sh"
source "$srcdir/tests/rig/volumes.sh"
source "$srcdir/tests/rig/guests.sh"
source "$srcdir/tests/rig/faults.sh"
source "$srcdir/tests/told.sh"

# run_cases [NAME...]: the functions case_NAME, by default all in alphabetical order.  CASES in the
# environment selects others.  A test may define before_case and after_case, which get the name.
# shellcheck disable=SC2120 # the names are optional
run_cases() {
    local rig_case
    for rig_case in ${CASES:-${*:-$(compgen -A function case_)}}; do
        rig_case=${rig_case#case_}
        declare -F "case_$rig_case" >/dev/null || fail "there is no case $rig_case"
        echo "# $rig_case"
        ! declare -F before_case >/dev/null || before_case "$rig_case"
        "case_$rig_case"
        ! declare -F after_case >/dev/null || after_case "$rig_case"
    done
}

# Names the command that `set -e` is about to end the test for.
unchecked() { ((BASHPID != $$)) || [[ $- != *e* ]] || fail "exit status $1: $2"; }

# A word of the rig means the same in every test.
# shellcheck disable=SC2046 # a list of names
readonly -f $(compgen -A function -X at_end)

begin rig
trap 'unchecked $? "$BASH_COMMAND"' ERR
chmod 755 "$dir" # QEMU and botella-web are not root
cd "$dir"
