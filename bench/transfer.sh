# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh sets top, work and rounds
# Guest memory that a live migration sends per CPU-second, with TLS, beside release 0.2.0 (built
# from git history).  The CPU time is that of both QEMUs, including the start of one and the exit of
# the other.  A guest with vhost-user disks has shared memory, which costs more to allocate.

bench_transfer() {
    local backend release
    for backend in file vhost-user; do
        for release in b048a8a ""; do
            say "transfer: $backend disks, ${release:-this build}"
            srcdir=$top builddir=$BENCH_BUILD ROUNDS=$rounds BACKEND=$backend \
                BOTELLA_RELEASE=$release "$top/bench/transfer-hosts.sh" \
                >"$work/transfer.out" 2>"$work/transfer.log" ||
                die "transfer: $(tail -n 20 "$work"/transfer.{log,out})"
            jq -c --arg what $backend --arg target "${release:-botella}" \
                '{bench: "transfer", $what, $target} + .' "$work/transfer.out" >>"$work/results"
        done
    done
    summary transfer b048a8a mib_per_cpu_s >"$work/transfer.json"
}

show_transfer() {
    jq -r '"Memory sent with TLS, in MiB per CPU-second", (.[] |
        "  \(.what + "        " | .[:12])\(.target)  \(.mib_per_cpu_s | round)" +
        "  ratio \(.ratio * 100 | round / 100)")' "$work/transfer.json"
}
