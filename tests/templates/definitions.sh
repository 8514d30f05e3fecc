# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # tests/cli/common.sh sets dir
# Three hosts with the volume "here"; alpha and beta also have "cold".  To be sourced first.
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../plan/three-hosts.sh"

# conf GUEST [VOLUME]: the path of its guest.conf.
conf() { echo "$dir/a/${2:-here}/vms/$1/guest.conf"; }
# value GUEST KEY [VOLUME]: as it is stored.
value() { sed -n "s/^$2 = //p" "$(conf "$1" "${3:-}")"; }
# is ACTUAL EXPECTED WHAT
is() { [[ $1 == "$2" ]] || fail "$3: \"$1\" instead of \"$2\""; }
new() { define "$@" --volume here; }

# run_cases NAME: runs the functions case_*, or only those that CASES lists.
run_cases() {
    local name
    three_hosts "$1"
    mount_volume a cold
    mount_volume b cold
    for name in a b c; do
        wait_until holds '[.cluster_volumes[].hosts[]] | length == 5' $name status
    done
    for name in ${CASES:-$(compgen -A function case_)}; do
        echo "# ${name#case_}"
        "case_${name#case_}"
    done
    echo ok
}
