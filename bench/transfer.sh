# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # bench.sh sets top, work, rounds and quick
# CPU time per GiB of a live migration, in the busiest thread and in all QEMUs and relays.  The peer
# is QEMU's own TLS with the same cipher, as release 0.5.0 (built from git history) tunes it.
# Then an evacuation's use of a link that the cores can fill.

bench_transfer() {
    srcdir=$top builddir=$BENCH_BUILD ROUNDS=$rounds MIB=$((quick ? 512 : 4096)) \
        BOTELLA_RELEASE=e90ead74 "$top/bench/transfer-hosts.sh" \
        >"$work/transfer.out" 2>"$work/transfer.log" ||
        die "transfer: $(tail -n 20 "$work"/transfer.{log,out})"

    jq -c '. as $run | ("busiest", "all", "wall") as $what |
        {bench: "transfer", $what, target, round, s_per_gib: $run[$what + "_s"]}' \
        "$work/transfer.out" >>"$work/results"

    srcdir=$top builddir=$BENCH_BUILD ROUNDS=$rounds GUESTS=$((quick ? 2 : 8)) \
        "$top/bench/transfer-link.sh" >"$work/transfer.out" 2>"$work/transfer.log" ||
        die "evacuation: $(tail -n 20 "$work"/transfer.{log,out})"
    jq -c '{bench: "transfer", what: "evacuation", target: "botella"} + .' "$work/transfer.out" \
        >>"$work/results"
    summary transfer qemu-tls s_per_gib >"$work/transfer.json"
}

show_transfer() {
    jq -r 'def hundredths: . * 100 | round / 100;
        (.[] | select(.link_use) | "An evacuation uses \(.link_use | hundredths) of a link of " +
            "1 Gbit/s; the guests\u0027 memory is \(.memory_share | hundredths) of it"),
        "Seconds per GiB: CPU time of the busiest thread and of all, and elapsed time",
        (.[] | select(.s_per_gib) |
        "  \(.what + "        " | .[:9])\(.target + "   " | .[:10])\(.s_per_gib | hundredths)" +
        "  ratio \(.ratio | hundredths)")' "$work/transfer.json"
}
