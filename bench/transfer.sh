# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh sets top, work, rounds and quick
# CPU time per GiB of a live migration, in the busiest thread and in all QEMUs and relays.  The peer
# is QEMU's own TLS with the same cipher, as release 0.5.0 (built from git history) tunes it.

bench_transfer() {
    srcdir=$top builddir=$BENCH_BUILD ROUNDS=$rounds MIB=$((quick ? 512 : 4096)) \
        BOTELLA_RELEASE=e90ead74 "$top/bench/transfer-hosts.sh" \
        >"$work/transfer.out" 2>"$work/transfer.log" ||
        die "transfer: $(tail -n 20 "$work"/transfer.{log,out})"

    jq -c '. as $run | ("busiest", "all", "wall") as $what |
        {bench: "transfer", $what, target, round, s_per_gib: $run[$what + "_s"]}' \
        "$work/transfer.out" >>"$work/results"
    summary transfer qemu-tls s_per_gib >"$work/transfer.json"
}

show_transfer() {
    jq -r 'def hundredths: . * 100 | round / 100;
        "Seconds per GiB: CPU time of the busiest thread and of all, and elapsed time", (.[] |
        "  \(.what + "        " | .[:9])\(.target + "   " | .[:10])\(.s_per_gib | hundredths)" +
        "  ratio \(.ratio | hundredths)")' "$work/transfer.json"
}
