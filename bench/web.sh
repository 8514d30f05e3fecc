# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # bench/bench.sh and bench/failover.sh set the variables
# botella-web with 50 clients and 640 guests: its memory, the time of a guest list, and the failover
# of bench/failover.sh with and without them, in turns.  It runs on a host that survives.
#
# Each client has its own token, follows the event stream, and fetches the whole guest list every
# 5 s.  For the peak of memory they first all fetch it ten times without a pause.

# shellcheck source=/dev/null
. "$top/bench/failover.sh"
# shellcheck source=lab/web.sh
. "$top/lab/web.sh"
web_clients=50 web_guests=640

web_setup() {
    local n
    failover_setup
    say "web: creating $web_guests guests and $web_clients tokens"
    {
        lab_on h1 botella create model memory=32M
        lab_on h1 botella template model
        lab_on h1 botella create 'g###' --from model --count $((web_guests - 2))
    } >"$work/create.log"
    for ((n = 1; n <= web_clients; n++)); do
        lab_on h1 botella token create "client$n" --role viewer --json |
            jq -r '"Authorization: Bearer " + .token' >"$work/auth$n"
    done
}

# web_spawn NAME CLIENT PATH [CURL-OPTION...]
web_spawn() {
    spawn "$1$2" curl -sN --noproxy '*' --cacert "$web_certificate" -H "@$work/auth$2" "${@:4}" \
        "$web_url/api/v1/$3"
    web_pids+=("$spawned")
}

web_are_listening() { (($(grep -l stream.open "$work"/events*.log | wc -l) == web_clients)); }

web_load() {
    local n host=h1 burst
    [[ $failover_on != h1 ]] || host=h2
    lab_web_start $host
    web_pids=()
    for ((n = 1; n <= web_clients; n++)); do
        web_spawn burst $n 'guest/list?limit=[1001-1010]' -o /dev/null -w '%{http_code}\n'
    done
    burst=("${web_pids[@]}")
    web_pids=()
    for ((n = 1; n <= web_clients; n++)); do web_spawn events $n events; done
    wait "${burst[@]}"
    for n in "${burst[@]}"; do forget "$n"; done
    until_ready 60 "the event streams" web_are_listening
    for ((n = 1; n <= web_clients; n++)); do
        web_spawn list $n 'guest/list?limit=[1001-2000]' --rate 12/m -o /dev/null \
            -w '%{stderr}%{http_code} %{time_total}\n'
        sleep 0.1
    done
}

web_unload() {
    local pid
    result web service botella "$1" "$(cat "$work"/{burst,list}*.log | jq -Rs \
        --argjson peak "$(awk '/^VmHWM/ { print $2 }' "/proc/$web_pid/status")" '
        [split("\n")[:-1][] | split(" ")] as $all | [$all[][1] | values | tonumber * 1000] as $times
        | {peak_mib: ($peak / 1024), requests: ($all | length),
           failed: ($all | map(select(.[0] != "200")) | length),
           list_ms: ($times | sort | .[length / 2 | floor])}')"
    for pid in "${web_pids[@]}"; do reap "$pid"; done
    kill "$web_pid"
}

# A host that has just mounted the volume first reads all 640 guests.
web_is_settled() {
    local host
    for host in h1 h2 h3; do
        lab_on $host botella list --refresh --json | jq -e 'all(.[]; .stale | not)' || return 1
    done
}

bench_web() {
    local round
    web_setup
    kills=$((2 * rounds))
    for ((round = 1; round <= kills; round++)); do
        say "web: kill $round of $kills, with $((round % 2 ? 0 : web_clients)) clients"
        lab_wait 120 "the inventories" web_is_settled >/dev/null
        sleep 10
        ((round % 2)) || web_load
        failover_kill "$round"
        ((round % 2)) || web_unload "$round"
    done
    jq -s --argjson clients $web_clients --argjson guests $web_guests '
        map(select(.bench == "web")) as $web
        | def failover($odd): map(select(.bench == "failover" and .round % 2 == $odd) | .total_ms);
        {clients: $clients, guests: $guests, peak_mib: ([$web[].peak_mib] | max),
         requests: ([$web[].requests] | add), failed: ([$web[].failed] | add),
         list_ms: [$web[].list_ms], failover_ms: {without: failover(1), with: failover(0)}}' \
        "$work/results" >"$work/web.json"
    lab_down
    # shellcheck disable=SC2034 # bench/lib.sh runs it
    bench_at_end=
}

show_web() {
    jq -r 'def each: map(round | tostring) | join(", ");
        "botella-web with \(.clients) clients and \(.guests) guests",
        "  peak resident memory: \(.peak_mib | ceil) MiB",
        "  guest lists: \(.requests), \(.failed) failed; median by round: \(.list_ms | each) ms",
        "  failover without botella-web: \(.failover_ms.without | each) ms",
        "  failover with the clients: \(.failover_ms.with | each) ms"' "$work/web.json"
}
