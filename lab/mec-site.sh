# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the variables of lab/lib.sh
# The ministry's site: its hosts, volumes, networks, templates and guests.  Uses lab/mec.sh.

readonly ZONES=(intranet extranet dmz) STANDBY=h10
declare -rA HOSTS_OF=([intranet]='h1 h2 h3 h4 h5 h6' [extranet]=h7 [dmz]='h8 h9')
declare -rA LUN_OF=([intranet]=0 [extranet]=1 [dmz]=2)
declare -A guest_count=([intranet]=44 [extranet]=4 [dmz]=16)
readonly RECORD_PAUSE_MS=3000 BOOTS_AT_ONCE=3

# site_guests [ZONE]: intranet-01 ...
site_guests() {
    local zone
    for zone in "${ZONES[@]}"; do
        [[ ${1:-$zone} != "$zone" ]] || seq -f "$zone-%02g" "${guest_count[$zone]}"
    done
}
zone_of() { echo "${1%-*}"; }
first_host() { echo "${HOSTS_OF[$1]%% *}"; }

# b HOST ARGUMENT...: the command on that host.
b() { lab_on "$1" timeout -k 5 600 botella "${@:2}"; }
# typed HOST ARGUMENT...: the same, shown as one would type it; a failure ends the run.
typed() {
    echo "$1# botella ${*:2}"
    b "$@" || mec_failed "botella ${*:2}"
}
# await SECONDS WHAT COMMAND...: polls slowly, as the guests need the CPU.
await() {
    local deadline=$((SECONDS + $1))
    until "${@:3}"; do
        ((SECONDS < deadline)) || mec_failed "timeout after $1 s: $2"
        sleep 0.5
    done
}

# guests_on HOST: by its processes, not by what Botella says.
guests_on() {
    local file pid
    for file in "$cgroups/$1"/guests/*/cgroup.procs; do
        ! read -r pid 2>/dev/null <"$file" || ! lab_is_guest "$pid" || basename "${file%/*}"
    done
}

site_mount() {
    lab_on "$1" mkdir -p "/vmfs/$2"
    # The filter records each host's writes for the verdict; it is not needed outside tests.
    lab_on "$1" timeout 120 mount -t botella -o "debug-filter=record:$EVIDENCE/writes/$2.$1" \
        "$(array_source "${LUN_OF[$2]}")" "/vmfs/$2" || mec_failed "mount of $2 on $1"
    await 60 "botellad on $1 to see $2" site_has_volume "$1" "$2"
}
site_has_volume() {
    b "$1" status --json | jq -e --arg zone "$2" 'any(.volumes[]; .label == $zone)' >/dev/null
}

site_hosts() {
    local zone host options=()
    for zone in "${ZONES[@]}"; do
        for host in ${HOSTS_OF[$zone]}; do options+=(--zone "$host=$zone"); done
    done
    options+=(--zone "$STANDBY=$(IFS=, && echo "${ZONES[*]}")")
    step "10 hosts in three zones, and an array with three LUNs"
    lab_up --array uml --hosts 10 --luns 3 --size 8G --profile "$1" "${options[@]}"
    cgroups=$(lab_cgroup_root)
    array_favor
    for host in "$LAB_DIR"/h*/etc-botella; do site_policy >"$host/guest-policy.conf"; done
    echo "allow.live-restore = yes" >>"$LAB_DIR/h7/etc-botella/guest-policy.conf" # for the drill
}

site_policy() {
    echo "restrict = yes"
    echo "allow.bridge = br0"
    echo "allow.path = $LAB_DIR/guest"
    echo "allow.write-path = /var/lib/botella/witness"
    echo "allow.qemu-args = $(witness_arguments '{guest}')"
}

site_volumes() {
    local zone host
    step "a volume for each zone; the standby mounts all three"
    for zone in "${ZONES[@]}"; do
        lab_on "$(first_host "$zone")" mkfs.botella --quiet --label "$zone" --zone "$zone" \
            --slots $(($(wc -w <<<"${HOSTS_OF[$zone]}") + 2)) \
            --profile "$1" "$(array_source "${LUN_OF[$zone]}")" || mec_failed "mkfs of $zone"
        for host in ${HOSTS_OF[$zone]} "$STANDBY"; do site_mount "$host" "$zone"; done
    done
}

# The kernel is not on the volume: QEMU reads it before the CPUs run, which a guest that boots from
# its disk does not need.
site_deploy() {
    local zone=$1 host guest
    host=$(first_host "$zone")
    typed "$host" create "$zone-template" memory=128M display=none nic.0.network=br0 \
        "boot.kernel=$LAB_DIR/guest/vmlinuz" "boot.initrd=$LAB_DIR/guest/initrd.gz" --disk 64M \
        "boot.append=console=ttyS0 quiet no_timer_check panic=-1 $GUEST_FRUGAL \
guest.pause_ms=$RECORD_PAUSE_MS"
    typed "$host" template "$zone-template"
    typed "$host" create "$zone-##" --from "$zone-template" --count "${guest_count[$zone]}" \
        2>&1 | sed -n '1p;$p'
    for guest in $(site_guests "$zone"); do
        b "$host" set "$guest" "qemu.args=$(witness_arguments "$guest")" >/dev/null ||
            mec_failed "botella set $guest"
    done
}

# Round robin over the hosts of each zone.
site_start() {
    local zone guest hosts host started=() n
    for zone in "${ZONES[@]}"; do
        read -r -a hosts <<<"${HOSTS_OF[$zone]}"
        n=0
        for guest in $(site_guests "$zone"); do
            host=${hosts[n++ % ${#hosts[@]}]}
            ((${#started[@]} < BOOTS_AT_ONCE)) ||
                await 300 "${started[-BOOTS_AT_ONCE]} to boot" \
                    has_printed "${started[-BOOTS_AT_ONCE]}" 1
            b "$host" start "$guest" >/dev/null || mec_failed "botella start $guest on $host"
            started+=("$guest")
        done
        echo "   $n guests started in $zone"
    done
    await_progress 300 "${started[@]}"
}

site_build() {
    local zone
    # shellcheck disable=SC2034 # for lab/mec-evidence.sh
    memory_before_mib=$(available_mib)
    site_hosts "$1"
    evidence_begin
    site_volumes "$1"
    step "templates and guests"
    mkdir -p "$LAB_DIR/guest"
    guest_image_make "$LAB_DIR/guest"
    for zone in "${ZONES[@]}"; do site_deploy "$zone"; done
    step "start"
    site_start
    typed "$STANDBY" zone report
}

# For --keep: the verdict has stopped the guests and unmounted the volumes.
site_revive() {
    local zone host
    step "the site is started again"
    for zone in "${ZONES[@]}"; do
        for host in ${HOSTS_OF[$zone]} "$STANDBY"; do site_mount "$host" "$zone"; done
    done
    site_start
}
