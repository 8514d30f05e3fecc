# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the variables of lab/lib.sh and lab/mec-site.sh
# What happens to the ministry's site.  Uses lab/mec.sh.

readonly MIGRATIONS=12
declare -rA VICTIM_OF=([intranet]=h3 [extranet]=h7 [dmz]=h8)

# migrate FROM GUEST TO
migrate() {
    local began stop resume answer
    began=$(now_ns)
    answer=$(b "$1" migrate "$2" "$3" 2>&1) || mec_failed "migrate $2 $3: ${answer##*$'\n'}"
    await 30 "the witness of $2 on $3" has_resumed "$2" "$3" "$began"
    stop=$(cpus_ns "$2" "$1" STOP "$began") resume=$(cpus_ns "$2" "$3" RESUME "$began")
    [[ $stop ]] || mec_failed "the witness did not see $2 stop on $1"
    figure migrate_downtime_ms "$(ms "$stop" "$resume")"
    echo "   $2: $1 to $3, downtime $(ms "$stop" "$resume") ms"
}

# Around the ring of intranet hosts, so that each ends with as many guests as before.
step_migrations() {
    local hosts i from guests
    step migrations
    read -r -a hosts <<<"${HOSTS_OF[intranet]}"
    for ((i = 0; i < MIGRATIONS; i++)); do
        from=${hosts[i % ${#hosts[@]}]}
        mapfile -t guests < <(guests_on "$from")
        migrate "$from" "${guests[i % ${#guests[@]}]}" "${hosts[(i + 1) % ${#hosts[@]}]}"
    done
}

is_empty() { [[ -z $(guests_on "$1") ]]; }

step_evacuation() {
    local guests began
    step "evacuation of h2"
    mapfile -t guests < <(guests_on h2)
    began=$(now_ns)
    typed h1 evacuate h2 2> >(grep -v transferring >&2)
    figure evacuation_ms "$(ms "$began" "$(now_ns)")"
    await 30 "the QEMUs on h2 to exit" is_empty h2
    is_empty "$STANDBY" || mec_failed "the evacuation has used the standby"
    await_progress 120 "${guests[@]}"
    typed h1 host maintenance h2 off
}

# resumed_elsewhere VICTIM SINCE GUEST...: prints when the CPUs of each guest ran again, sorted.
resumed_elsewhere() {
    local guest
    for guest in "${@:3}"; do
        awk -v victim="$1" -v since="$2" '$1 != victim && $2 == "RESUME" && $3 > since {
            print $3; exit }' "$EVIDENCE/cpus/$guest"
    done | sort -n
}
all_resumed() { (($(resumed_elsewhere "$@" | wc -l) == $# - 2)); }
cluster_has() { b "$STANDBY" host show "$1" --json | jq -e '.channel == "up"' >/dev/null; }

# refused WHAT HOST ARGUMENT...: the command must fail, and must not time out.
refused() {
    local status=0 answer
    echo "$2# botella ${*:3}"
    answer=$(b "${@:2}" 2>&1) || status=$?
    echo "   $answer"
    ((status == 1 || status == 3)) || mec_failed "$1 was not refused (exit status $status)"
}

# The dead host is repaired and gets its guests back, so that the standby is free for any zone.
repair() {
    local zone=$1 victim=$2 guest
    lab_host_start "$victim"
    await 120 "$victim to join the cluster" cluster_has "$victim"
    site_mount "$victim" "$zone"
    for guest in $(guests_on "$STANDBY"); do migrate "$STANDBY" "$guest" "$victim"; done
    await 30 "the QEMUs on the standby to exit" is_empty "$STANDBY"
    typed "$STANDBY" zone release "$STANDBY"
}

plan_is_ready() {
    b "$1" failover plan "$1" --json |
        jq -e --arg standby "$STANDBY" '[.hosts[].guests[].to] | unique == [$standby]' >/dev/null
}

step_kill() {
    local zone=$1 victim=${VICTIM_OF[$1]} guests guest killed times other=dmz
    await 120 "the failover plan of $victim" plan_is_ready "$victim"
    step "$victim ($zone) is killed"
    mapfile -t guests < <(guests_on "$victim")
    ((${#guests[@]})) || mec_failed "$victim has no guests"
    killed=$(node_kill_timed "$victim")
    for guest in "${guests[@]}"; do echo "$victim STOP $killed" >>"$EVIDENCE/cpus/$guest"; done
    await 180 "the guests of $victim to run again" all_resumed "$victim" "$killed" "${guests[@]}"
    mapfile -t times < <(resumed_elsewhere "$victim" "$killed" "${guests[@]}")
    figure failover_first_ms "$(ms "$killed" "${times[0]}")"
    figure failover_last_ms "$(ms "$killed" "${times[-1]}")"
    echo "   ${#guests[@]} guests run again, the first after $(ms "$killed" "${times[0]}") ms," \
        "the last after $(ms "$killed" "${times[-1]}") ms"
    await_progress 300 "${guests[@]}"
    printf '%s\n' "${guests[@]}" >>"$EVIDENCE/restarted"
    is_empty "$STANDBY" && mec_failed "the standby has taken no guest of $victim"
    [[ $zone != dmz ]] || other=intranet
    refused "a second zone on the standby" "$(first_host $other)" migrate "$other-01" "$STANDBY"
    await 60 "the processes of $victim to end" node_is_dead "$victim"
    repair "$zone" "$victim"
}

step_stall() {
    local guests began
    step "the array stalls for $1 s"
    mapfile -t guests < <(site_guests)
    node_freeze array
    sleep "$1"
    node_thaw array
    began=$(now_ns)
    await_progress 300 "${guests[@]}"
    figure stall_all_writing_ms "$(ms "$began" "$(now_ns)")"
    echo "   all ${#guests[@]} guests write again after $(ms "$began" "$(now_ns)") ms"
}

lists_current_guests() {
    lab_on "$1" botella list --json | jq -e 'length > 0 and all(.stale | not)' >/dev/null
}

# The restored disk must hold what the guest had printed before the backup.
step_backup() {
    local guest=extranet-01 target=$LAB_DATA/backup bytes
    step "backup and restore"
    await 30 "h7 to read its volume again" lists_current_guests h7
    mkdir -p "$target"
    bytes=$(($(printed $guest) * 4096))
    typed h7 backup run --zone extranet --to "$target"
    typed h7 restore $guest --from "$target" --as restored
    lab_on h7 cmp -n $bytes /vmfs/extranet/vms/{$guest,restored}/disk0.img ||
        mec_failed "the restored disk differs"
    typed h7 set restored qemu.args=
    typed h7 start restored
    await 120 "the restored guest to write" has_printed restored 1
    typed h7 stop restored
}

# Only the copies boot with these addresses, as the guests are not restarted any more.
step_drill() {
    local guest append n=100 target=$LAB_DATA/drills
    step "recovery drill of the zone extranet"
    for guest in $(site_guests extranet); do
        append=$(lab_on h7 sed -n 's/^boot.append = //p' "/vmfs/extranet/vms/$guest/guest.conf")
        b h7 set "$guest" "boot.append=$append guest.ip=10.0.0.$((++n))" "drill.address=10.0.0.$n" \
            drill.ports=7 >/dev/null || mec_failed "botella set $guest"
    done
    typed h7 delete restored --all --purge --yes
    mkdir -p "$target"
    typed "$STANDBY" job create nightly schedule=manual zone=extranet "to=$target" hosts=h7
    await 30 "h7 to know the job" b h7 job show nightly
    typed h7 job run nightly
    typed h7 drill run backup --zone extranet --from "$target" --timeout 10min
    typed h7 drill report --zone extranet
    b h7 drill report --zone extranet --html >"$output/recovery.html"
    echo "   report: $output/recovery.html"
}

step_crossings() {
    step "zone crossings"
    refused "a migration into the DMZ" h1 migrate intranet-01 h8
    refused "a deployment into the DMZ" "$STANDBY" create stray --from intranet-template \
        --volume dmz
    refused "a disk move into the DMZ" h1 move intranet-01 dmz
    refused "a restore into the DMZ" "$STANDBY" restore extranet-01 --from "$LAB_DATA/backup" \
        --as stray --volume dmz
    refused "a command from the DMZ" h8 stop intranet-01
    [[ $(b h8 list --json | jq '[.[] | select(.name | startswith("dmz-") | not)]') == '[]' ]] ||
        mec_failed "h8 lists guests of another zone"
    lab_on h8 mkdir -p /vmfs/intranet
    echo "h8# mount -t botella $(array_source 0) /vmfs/intranet"
    ! lab_on h8 timeout 60 mount -t botella "$(array_source 0)" /vmfs/intranet ||
        mec_failed "h8 has mounted the intranet volume"
}

steps_run() {
    local zone guests
    step_migrations
    { b "$STANDBY" status --json || :; } |
        jq -r '"   Alarms before the first fault: \(.alarms | length)", "   \(.alarms[])"'
    step_evacuation
    for zone in "${ZONES[@]}"; do step_kill "$zone"; done
    step_stall "$1"
    step_backup
    step_crossings
    mapfile -t guests < <(site_guests)
    await_progress 120 "${guests[@]}"
    typed "$STANDBY" zone report
    step_drill
}
