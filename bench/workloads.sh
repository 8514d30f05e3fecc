# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # bench.sh, lib.sh and the lab share the variables
# What real software does: the traces in traces/ on the lab's tgt array, and the single habits of
# rivals/patterns.py.  WORKLOADS selects among both by a pattern, such as 'pgbench*' or 'space'.
# PEERS names what the traces are compared with; one-copy is Botella without the metadata mirror.

# shellcheck source=/dev/null
. "$top/bench/rivals.sh"

bench_workloads() {
    bench_at_end=lab_down
    lab_up --hosts 1 --array tgt --size 16G --unmasked --no-cluster
    say "workloads: replaying the traces"
    rivals_run workloads workloads.py "$(array_source)" "$rivals_rounds" "${WORKLOADS:-*}" \
        "${PEERS-raw lvm-qcow2 one-copy} ${baseline:+baseline}"
    say "workloads: single patterns"
    rivals_run workloads patterns.py "$rivals_rounds" "${WORKLOADS:-*}"
    lab_down
}

show_workloads() { rivals_show workloads; }
