# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # helpers.sh has the rest
# The lab and the faults of `./setup model --faults`.  botellad mounts an iSCSI volume with two
# portals, and guests have a bridge and an uplink of their own.
second_portal=$SAN_PREFIX.2

array_add_portal() {
    lab_net_on array ip addr replace "$second_portal/24" dev san0
    lab_on array tgtadm --lld iscsi --op new --mode portal --param "portal=$second_portal:3260"
}

add_uplink() {
    node_link "$1" up0 btl-guests
    lab_net_on "$1" ip link add br1 up type bridge forward_delay 0
    lab_net_on "$1" ip link set up0 master br1
}

faults_up() {
    local host source
    "$lab_sh" up --array tgt --size 2G --profile safe
    echo "$1 $(lab_started "$1")" >"$LAB_DIR/owner"
    array_add_portal
    lab_net_on net ip link add btl-guests up type bridge
    for host in "${main_hosts[@]}"; do add_uplink "$host"; done
    source=$(array_source)
    on h1 botella volume create fast "${source/:3260/:3260,$second_portal:3260}" --quick \
        --watchdog off
    await_mounts fast
    on h1 botella alarm set "$(told_hook)"
}

# These take a host, except for the array, and then "break" or "repair".
fault_path() {
    [[ $2 == break ]] || { lab_net_on "$1" nft delete table ip cut && return; }
    lab_net_on "$1" nft "table ip cut { chain in { type filter hook input priority 0;
        ip saddr $second_portal drop; }; }"
}
fault_uplink() { lab_net_on net ip link set "$1-up0" "$(either "$2" down up)"; }
fault_botellad() { on "$1" pkill "$(either "$2" -STOP -CONT)" -x botellad; }
fault_qemu() { on "$1" pkill "$(either "$2" -STOP -CONT)" -f "guest=$3,"; }
fault_disk() {
    [[ $2 == break ]] || { on "$1" umount -l /var/lib/botella && return; }
    on "$1" mount --bind -o ro /var/lib/botella /var/lib/botella
}
fault_array() {
    "$lab_sh" array "$(either "$1" off on)"
    [[ $1 == break ]] || array_add_portal
}
either() { if [[ $1 == break ]]; then echo "$2"; else echo "$3"; fi; }

cut_power() {
    local host
    for host in "${main_hosts[@]}"; do node_kill "$host"; done
    for host in "${main_hosts[@]}"; do lab_wait 20 "the end of $host" node_is_dead "$host"; done
}

boot_host() {
    lab_wait 20 "what is left of $1 to go" node_is_unplugged "$1"
    node_host_start "$1" "${1#h}"
    add_uplink "$1"
    cluster_start "$1"
}

are_running() {
    sleep 1
    on "$1" botella list --json | jq -e 'map(select(.state == "running" and (.stale | not)).name)
        == $ARGS.positional' --args "${@:2}" >/dev/null
}
# await_running HOST GUEST...: these and no others.
await_running() { lab_wait 170 "exactly these guests to run: ${*:2}" are_running "$@"; }

has_left() { lab_has_no_guest "$1" "$2" || { sleep 1 && false; }; }
await_leaving() { lab_wait 90 "$2 to leave $1" has_left "$@"; }

# entered_in_order STATE GUEST...: by the last time that each entered that state.
entered_in_order() {
    cat "$LAB_DIR"/h?/var-lib-botella/events.jsonl | jq -enR --arg state "$1" '[inputs | fromjson?
        | select(.event == "guest.state" and .state == $state)] as $all
        | [$ARGS.positional[] as $name | [$all[] | select(.guest == $name).time_ms] | max]
        | debug | all and . == sort' --args "${@:2}"
}

# The hook lags behind the cluster, so that is asked first.
has_only_notices() {
    sleep 1
    on h1 botella status --json | jq -e --arg ignored "$told_ignored|^guest.restarted " \
        'all(.alarm_details[]; .kind + " " | test($ignored))' >/dev/null
}
await_repair() {
    local host
    await_mounts fast
    for host in "${main_hosts[@]}"; do lab_wait 60 "$host to see all" sees_all_alive "$host"; done
    lab_wait 90 "the alarms to end" has_only_notices || { on h1 botella alarm ls && return 1; }
    told_all_clear
}
