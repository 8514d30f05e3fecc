# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # tests/cli/common.sh sets dir, builddir and port
# Hosts alpha, beta and the standby gamma share the volume "here"; to be sourced first.
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../hypervisor/two-hosts.sh"

c() { "$builddir/cli/botella" "$@" --root "$dir/c"; }

# holds FILTER COMMAND...: whether the JSON that the command prints satisfies the filter.
holds() { jq -e "$1" >/dev/null < <("${@:2}" --json 2>/dev/null); }
# same EXPECTED FILTER COMMAND...
same() {
    local got
    got=$(jq -c "$2" < <("${@:3}" --json))
    [[ $got == "$1" ]] || fail "${*:3}: $2 is $got, not $1"
}
has_alarm() { grep -qF -- "$2" < <("$1" status); }
has_no_alarm() { ! has_alarm "$@"; }
knows_all() { holds '[.failover.hosts[] | select(.state == "alive")] | length == 2' "$1" status; }

# three_hosts NAME [ZONES OF THE STANDBY]
three_hosts() {
    local host
    two_hosts "$1"
    c join "$(a join --token --zone "${2:-here}" --standby 2>/dev/null)" --name gamma \
        --address 127.0.85.3 --listen 127.0.85.3 >/dev/null
    mkdir -p "$dir/c/run/botella"
    cp "$dir/a/run/botella/accel" "$dir/c/run/botella" 2>/dev/null || :
    start_host c
    mount_volume c here
    for host in a b c; do
        wait_until knows_all $host
        wait_until holds '[.cluster_volumes[].hosts[]] | length == 3' $host status
    done
}

# define GUEST [KEY=VALUE...]: a guest without an operating system.
define() { expect 0 "" a create "$1" memory=32M display=none "${@:2}" --disk 1M; }
