# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # helpers.sh has the rest
# The lab and the faults of `./setup model --faults`.  botellad mounts an iSCSI volume with two
# portals, and guests have a bridge and an uplink of their own.
second_portal=$SAN_PREFIX.2

array_add_portal() {
    lab_net_on array ip addr replace "$second_portal/24" dev san0
    lab_on array tgtadm --lld iscsi --op new --mode portal --param "portal=$second_portal:3260"
}

add_bridge() {
    lab_net_on "$1" ip link add br1 up type bridge forward_delay 0
    lab_net_on "$1" ip link set up0 master br1
}
add_uplink() {
    node_link "$1" up0 btl-guests
    add_bridge "$1"
}

faults_up() {
    local host source n
    "$lab_sh" up --array tgt --size 2G --profile safe
    echo "$1 $(lab_started "$1")" >"$LAB_DIR/owner"
    mkdir "$target"
    for n in {0..7}; do install -m 600 /dev/stdin "$LAB_DATA/$n.key" <<<"passphrase-number-$n"; done
    array_add_portal
    lab_net_on net ip link add btl-guests up type bridge
    for host in "${main_hosts[@]}"; do add_uplink "$host"; done
    source=$(array_source)
    on h1 botella volume create fast "${source/:3260/:3260,$second_portal:3260}" --quick \
        --watchdog off
    await_mounts fast
    on h1 botella alarm set delay=3s "$(told_hook)"
}

add_dmz_host() {
    node_host_start "$1" "${1#h}"
    cluster_join "$1" "$(on h1 botella join --token --zone dmz)"
    lab_wait 60 "$1 to join" cluster_is_whole "${main_hosts[@]}" "$1"
}

# These take a host, except for the array, and then "break" or "repair".
fault_path() {
    [[ $2 == break ]] || { lab_net_on "$1" nft delete table ip cut && return; }
    lab_net_on "$1" nft "table ip cut { chain in { type filter hook input priority 0;
        ip saddr $second_portal drop; }; }"
}
fault_uplink() { lab_net_on net ip link set "$1-up0" "$(either "$2" down up)"; }
fault_split() { node_cut "$1" lan "$(either "$2" down up)"; }
fault_deaf() {
    [[ $2 == break ]] || { lab_net_on "$1" nft delete table ip deaf && return; }
    lab_net_on "$1" nft "table ip deaf { chain in { type filter hook input priority -1;
        iifname br0 drop; }; }"
}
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
fault_bridge() {
    lab_net_on "$1" ip link del br1
    add_bridge "$1"
}
either() { if [[ $1 == break ]]; then echo "$2"; else echo "$3"; fi; }

cut_power() {
    local host
    for host; do node_kill "$host"; done
    for host; do lab_wait 20 "the end of $host" node_is_dead "$host"; done
}

# boot_host HOST NUMBER: NUMBER is the last part of its address.
boot_host() {
    lab_wait 20 "what is left of $1 to go" node_is_unplugged "$1"
    node_host_start "$1" $(($2 - 10))
    add_uplink "$1"
    cluster_start "$1"
    lab_spawn "$1" "$LAB_DIR/$1/log/undrain.log" botella host undrain
}

# As botella-guests.service does at a shutdown.
halt_host() {
    on "$1" botella host drain --unmount --no-suspend --timeout 2min
    stop_program "$1" botellad
    cut_power "$1"
}

# --- Rolling reboots.  "systemctl reboot" only creates a file ---

let_reboot() {
    printf '#!/bin/sh\n[ "$*" != reboot ] || touch %q\n' "$LAB_DIR/rebooting" |
        install /dev/stdin "$LAB_DIR/bin/systemctl"
    rm -f "$LAB_DIR/rebooting"
    on "$1" mkdir -p /run/systemd/system
}
forbid_reboot() { on "$1" rm -r /run/systemd; }

reboots_or_ends() {
    [[ -e $LAB_DIR/rebooting ]] || passes "$1" 'all(.tasks[]; .state != "running")' tasks
}
# await_reboot RUNNER: prints whether the task has come that far.
await_reboot() {
    lab_wait 150 "the reboot" reboots_or_ends "$1"
    if [[ -e $LAB_DIR/rebooting ]]; then echo yes; else echo no; fi
}
await_reopened() {
    lab_wait 120 "the end of the maintenance of $1" passes "$1" \
        'any(.self and (.maintenance | not))' host ls
}

# --- Checks ---

# list_qemus HOST...: a line "HOST GUEST STATE plugged|unplugged" for each guest's process.
# A standby's prestarted QEMU has no state file.
list_qemus() {
    local host
    for host; do
        # shellcheck disable=SC2016 # for the host's shell
        on "$host" bash -c 'ports=$(ip -o link show master br1)
            jq -r "\"\(input_filename / \"/\" | .[4]) \(.state) \(.pid) \(.taps[0])\"" \
                /run/botella/guests/*/state.json 2>/dev/null | while read -r name state pid tap; do
                grep -qs "guest=$name," "/proc/$pid/cmdline" || continue
                [[ $ports == *" $tap:"* ]] && tap=plugged || tap=unplugged
                echo "$0 $name $state $tap"
            done' "$host"
    done
}

# entered_in_order STATE GUEST...: by the last time that each entered that state.
entered_in_order() {
    cat "$LAB_DIR"/h?/var-lib-botella/events.jsonl | jq -enR --arg state "$1" '[inputs | fromjson?
        | select(.event == "guest.state" and .state == $state)] as $all
        | [$ARGS.positional[] as $name | [$all[] | select(.guest == $name).time_ms] | max]
        | debug | all and . == sort' --args "${@:2}"
}

# await_alarm HOST KIND
await_alarm() { lab_wait 60 "the alarm $2" passes "$1" "any(.alarms[]; .kind == \"$2\")" alarm ls; }

release_hosts() {
    local host
    for host; do await_guests_listed "$host"; done
    for host; do on "$1" botella host release "$host" || :; done
}

# For a guest whose state is unknown.
is_stopped() {
    on h1 botella stop "$1" || :
    passes h1 'all(.name != "'"$1"'" or .state == "stopped")' list
}
stop_guest() { lab_wait 90 "$1 to stop" is_stopped "$1"; }
