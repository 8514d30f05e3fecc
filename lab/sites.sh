# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Two clusters, "main" and "recovery", with one host and one volume on a file each.  Each has a
# network namespace, and the link "wan" joins them.  The caller has a mount namespace of its own,
# sets sites_dir and sites_build, and ends with sites_down.
# shellcheck disable=SC2154 # see above
declare -A sites_pid sites_keeper
declare -A sites_address=([main]=192.0.2.1 [recovery]=192.0.2.2)
export BOTELLA_ACCEL=${BOTELLA_ACCEL:-tcg}

sites_in() { nsenter -t "${sites_pid[net-$1]}" -n "${@:2}"; }
# sites_cli SITE ARGUMENT...
sites_cli() { "$sites_build/cli/botella" "${@:2}" --root "$sites_dir/$1"; }

# sites_until WHAT COMMAND...
sites_until() {
    local until=$((SECONDS + 180))
    until "${@:2}" >/dev/null 2>&1; do
        ((SECONDS < until)) || { echo "gave up waiting for $1" >&2; return 1; }
        sleep 0.2
    done
}

sites_kill() {
    [[ -n ${sites_pid[$1]-} ]] || return 0
    kill -9 "${sites_pid[$1]}" 2>/dev/null || true
    wait "${sites_pid[$1]}" 2>/dev/null || true
    unset "sites_pid[$1]"
}

sites_start_daemon() {
    nsenter -t "${sites_pid[net-$1]}" -n "$sites_build/daemon/botellad" --root "$sites_dir/$1" \
        --stderr >>"$sites_dir/$1.log" 2>&1 </dev/null &
    sites_pid[$1]=$!
    sites_until "botellad of $1" sites_cli "$1" list
}

sites_power_on() {
    local root=$sites_dir/$1 id
    id=$(sed -n 's/^uuid = //p' "$root/etc/botella/botella.conf")
    sites_start_daemon "$1"
    sites_in "$1" "$sites_build/mount.botella" "$root.lun" "$root/volume" \
        -o "host=$1-1,hostid=$id,zone=dmz,run-dir=$root/run/botella" \
        >>"$sites_dir/$1-mount.log" 2>&1 </dev/null
    sites_keeper[$1]=$(pgrep -x botella-keeper --ns "${sites_pid[net-$1]}" --nslist net)
    sites_until "the volume of $1" sites_has_volume "$1"
}
sites_has_volume() {
    { sites_cli "$1" status --json || true; } | jq -e '.cluster_volumes[0].hosts | length > 0'
}

sites_mount_pid() { [[ -n ${sites_keeper[$1]-} ]] && pgrep -P "${sites_keeper[$1]}"; }
sites_has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }

sites_power_off() {
    local pid mount
    mount=$(sites_mount_pid "$1") || true
    sites_kill "$1"
    for pid in $(jq .pid "$sites_dir/$1"/run/botella/guests/*/state.json 2>/dev/null); do
        ((pid <= 1)) || kill -9 "$pid" 2>/dev/null || true
    done
    for pid in ${sites_keeper[$1]-} $mount; do
        kill -9 "$pid" 2>/dev/null || true
        sites_until "the end of the mount" sites_has_ended "$pid" || true
    done
    unset "sites_keeper[$1]"
    umount -l "$sites_dir/$1/volume" 2>/dev/null || true
    rm -rf "${sites_dir:?}/$1/run/botella"/*
}

sites_has_network() { [[ $(readlink "/proc/$1/ns/net") != "$(readlink /proc/self/ns/net)" ]]; }

# sites_up LUN_SIZE [LATENCY_MS]: the latency is that of each direction.
sites_up() {
    local site
    chmod 755 "$sites_dir" # QEMU runs as another user
    for site in main recovery; do
        unshare --net sleep infinity &
        sites_pid[net-$site]=$!
        sites_until "a network namespace" sites_has_network $!
    done
    if [[ -n ${2-} ]]; then
        "$sites_build/lab/delay-line" wan "$2" "${sites_pid[net-main]}" \
            "${sites_pid[net-recovery]}" &
        sites_pid[link]=$!
        sites_until "the link" sites_in recovery ip link show wan
    else
        sites_in main ip link add wan type veth peer name wan netns "${sites_pid[net-recovery]}"
    fi
    for site in main recovery; do
        sites_in $site ip address add "${sites_address[$site]}/24" dev wan
        sites_in $site ip link set lo up
        sites_in $site ip link set wan up
        mkdir -m 755 "$sites_dir/$site" "$sites_dir/$site/volume"
        sites_in $site "$sites_build/cli/botella" init $site --name $site-1 --profile fast \
            --address "${sites_address[$site]}" --zone dmz --root "$sites_dir/$site" >/dev/null
        truncate -s "$1" "$sites_dir/$site.lun"
        "$sites_build/mkfs.botella" -q -L $site-array --zone dmz --profile fast --slots 4 \
            "$sites_dir/$site.lun"
        sites_power_on $site
    done
}

sites_down() {
    local name
    sites_power_off main
    sites_power_off recovery
    for name in "${!sites_pid[@]}"; do sites_kill "$name"; done
}

# sites_lose PERCENT: of the packets that arrive at either site.
sites_lose() {
    local site
    for site in main recovery; do
        sites_in $site nft -f - <<RULES
add table inet wan
add chain inet wan in { type filter hook input priority 0; }
flush chain inet wan in
add rule inet wan in iifname "wan" numgen random mod 100 <= $(($1 - 1)) drop
RULES
    done
}

# Prints the bytes that a site has put on the link.
sites_sent() {
    local fields
    while read -ra fields; do
        [[ ${fields[0]} != wan: ]] || echo "${fields[9]}"
    done <"/proc/${sites_pid[net-$1]}/net/dev"
}

# sites_scribble FILE OFFSET_KIB LENGTH_KIB
sites_scribble() {
    dd if=/dev/urandom of="$1" bs=1M oflag=seek_bytes iflag=count_bytes,fullblock \
        seek=$(($2 << 10)) count=$(($3 << 10)) conv=notrunc,fsync status=none
}

# sites_guest NAME SIZE KEY=VALUE...: at main.  Its boot sector continues the count in sector 1:
# nine times a second it writes the next number N to sector N + 1, then to sector 1, and then prints
# it in hexadecimal on the serial port.
sites_guest() {
    local code=(
        31c0 8ed8 fb            # ds = 0; sti
        b442 6631db e83900      # read the count to 0x8000
        f4 f4 66ff060080        # next: wait for two ticks; add 1
        668b1e0080 b443 e82800  # write the record
        6631db b443 e82000      # write the count
        668b1e0080 baf803 b90800
        66c1c304 88d8 240f 3c0a 1c69 2f ee e2f0 # print eight digits
        b00a ee ebc7            # and a newline; go to next
        6643 66891e637c be5b7c  # transfer sector ebx + 1
        b280 b000 cd13 7201 c3  # by the BIOS, and return
        fa f4                   # or halt on an error
        1000010000800000        # the BIOS's disk address packet
    ) disk=$sites_dir/main/volume/vms/$1/disk0.img
    sites_cli main create "$1" memory=32M serial=yes shutdown.timeout=1s "${@:3}" --disk "$2" \
        >/dev/null
    printf '%b' "$(printf %s "${code[@]}" | sed 's/../\\x&/g')" |
        dd of="$disk" conv=notrunc status=none
    printf '\x55\xaa' | dd of="$disk" bs=1 seek=510 conv=notrunc,fsync status=none
}
