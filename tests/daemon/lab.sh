# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # tests/lab/common.sh sets the lab's variables
# A lab for tests of the control plane: h1, h2 and h3 share the volume "fast"; h4 is in another
# zone, has no volume, and is a manager.  Guests have no operating system.

# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/../lab/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

hosts=(h1 h2 h3 h4)

# b HOST ARGUMENT...: the command on that host.
b() { lab_on "$1" timeout -k 5 120 botella "${@:2}"; }

has_volume() { [[ $(b "$1" status --json | jq "[.cluster_volumes[].hosts[]] | length") == "$2" ]]; }

begin_lab() {
    lab down
    lab up --hosts 4 --array lio --size 2G --luns 2 --zone h4=dmz
    b h1 zone manager h4 on
    make_volume h1 h2 h3
    cgroups=$(lab_cgroup_root)
    until_true 20 "h4 to hear of the volume" has_volume h4 3
}

# qemus: "GUEST HOST" for each QEMU process, sorted.  Without a fork, to be quick after an answer.
qemus() {
    local file pid name host
    for file in "$cgroups"/h?/guests/*/cgroup.procs; do
        name=${file%/*} host=${file#"$cgroups"/}
        { while read -r pid; do
            ! lab_is_guest "$pid" || [[ ! -e /proc/$pid/exe ]] || echo "${name##*/} ${host%%/*}"
        done <"$file"; } 2>/dev/null || continue
    done | sort
}

# same_everywhere FILTER ARGUMENT...: prints the answer, which must be the same on all live hosts.
same_everywhere() {
    local filter=$1 host first='' answer
    shift
    for host in "${hosts[@]}"; do
        answer=$(b "$host" "$@" --json | jq -cS "$filter")
        [[ -z $first || $answer == "$first" ]] || {
            printf 'botella %s differs on %s:\n%s\n%s\n' "$*" "$host" "$first" "$answer" >&2
            return 1
        }
        first=$answer
    done
    echo "$first"
}

# equal WHAT EXPECTED ACTUAL
equal() { [[ $2 == "$3" ]] || test_fail "$1: expected <$2>, got <$3>"; }
