# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # the variables of bench.sh, lib.sh and vsphere.sh
# A whole import by HTTPS from the test server, beside curl and a sync on the same file.  curl
# writes to the filesystem below the LUN, as its small writes would be slow on the volume.  The
# memory is that of all the import's processes.
# shellcheck source=bench/import.sh
source "$top/bench/import.sh"

vsphere_curl() {
    curl -fsS --http1.1 --noproxy '*' --cacert "$vc/tls/ca.pem" -u curl: -o "$1" \
        "https://$vc_address/folder/big/a-flat.vmdk?dcPath=DC0&dsName=big" && sync "$1"
}

vsphere_pss() {
    local child
    for child in $(pgrep -P "$1"); do
        cat "/proc/$child/smaps_rollup" 2>/dev/null || :
        vsphere_pss "$child"
    done
}

vsphere_rounds() (
    local round srcdir=$top dir=$work
    vc_port=$(free_port)
    # shellcheck source=tests/import/vsphere.sh
    source "$top/tests/import/vsphere.sh"
    mkdir "$vc/big"
    head -c "${import_mib}M" /dev/urandom >"$vc/big/seen.raw"
    vc_guest big '{is_on: false}'
    vc_start vcenter
    trap 'kill $vc_pid' EXIT
    until_ready 60 "the test server" vc_listens 2>/dev/null
    for ((round = 1; round <= rounds; round++)); do
        say "vsphere: round $round of $rounds"
        import_timed https "curl + sync" "$round" vsphere_curl "$work/plain.raw"
        import_timed https import "$round" \
            import_botella "${vsphere[@]}" --guest big --name "big$round" --new-identity
        cmp "$work/plain.raw" "$work/import/vms/big$round/disk0.img" || die "the import differs"
        rm "$work/plain.raw"
    done
    import_botella "${vsphere[@]}" --guest big --verify &>"$work/import.log" &
    while kill -0 $! 2>/dev/null && sleep .1; do
        vsphere_pss "$import_daemon" | awk '$1 == "Pss:" { kib += $2 } END { print kib / 1024 }'
    done >"$work/vsphere.mib"
    wait $!
)

bench_vsphere() {
    import_host
    vsphere_rounds
    summary import "curl + sync" ms >"$work/vsphere.json"
}

show_vsphere() {
    echo "A full disk of $import_mib MiB; peak memory with --verify:" \
        "$(sort -n "$work/vsphere.mib" | tail -n 1) MiB"
    jq -r '.[] | select(.what == "https") | [.target, .ms, .ratio] | @tsv' "$work/vsphere.json" |
        awk -F '\t' '{ printf "  %-18s %7d ms %6.2f\n", $1, $2, $3 }'
}
