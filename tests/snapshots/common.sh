# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # tests/cli/common.sh sets dir
# Two hosts with the volumes "here" and "cold".  To be sourced first.
# shellcheck source=tests/hypervisor/two-hosts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../hypervisor/two-hosts.sh"

# is ACTUAL EXPECTED WHAT
is() { [[ $1 == "$2" ]] || fail "$3: \"$1\" instead of \"$2\""; }
folder() { echo "$dir/a/here/vms/$1"; }
# listed GUEST JQ: applied to its snapshots.
listed() { b snapshot ls "$1" --json | jq -r "$2" | xargs; }
state_of() {
    b list --json | jq -r --arg name "$1" '.[] | select(.name == $name) |
        if .suspended then "suspended" else "\(.state) \(.host // "")" end' | xargs
}
has_state() { [[ $(state_of "$1") == "$2" ]]; }
# write FILE MIB [OFFSET-MIB]
write() {
    dd if=/dev/urandom of="$1" bs=1M count="$2" seek="${3:-0}" conv=notrunc,fsync status=none
}
has_cold() { a status --json | jq -e '[.cluster_volumes[].hosts[]] | length == 4'; }

# run_cases NAME: runs the functions case_*, or only those that CASES lists.
run_cases() {
    local name
    two_hosts "$1"
    mount_volume a cold
    mount_volume b cold
    wait_until has_cold
    for name in ${CASES:-$(compgen -A function case_)}; do
        echo "# ${name#case_}"
        "case_${name#case_}"
    done
    echo ok
}
