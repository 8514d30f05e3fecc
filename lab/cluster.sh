# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# Our software on the lab's hosts: programs, configuration, corosync, botellad.  Uses lab/lib.sh.

# Programs of the build, under their names, in one folder that is in the hosts' PATH.
cluster_programs_link() {
    local program
    mkdir -p "$LAB_DIR/bin"
    for program in botella botellad mount.botella mkfs.botella fsck.botella; do
        [[ -z $(cluster_program_path "$program") ]] || ln -sf "$(cluster_program_path "$program")" "$LAB_DIR/bin/$program"
    done
}

cluster_program_path() { find "$LAB_BUILD" -maxdepth 2 -type f -name "$1" -perm -u+x | head -n 1; }

cluster_is_large() { (($(lab_hosts | wc -l) > 4)); }

cluster_start_corosync() {
    local limits=()
    # Many corosyncs at real-time priority on few cores would starve everything else while they form a ring.
    ! cluster_is_large || limits=(prlimit --rtprio=0 setpriv --bounding-set -sys_nice)
    lab_spawn "$1" "$LAB_DIR/$1/log/corosync.log" "${limits[@]}" corosync -f
}

# cluster_start HOST: corosync and botellad there, with the configuration it has.
cluster_start() {
    cluster_start_corosync "$1"
    cluster_start_botellad "$1"
}

# cluster_ring_has HOST COUNT: whether it sees that many hosts in corosync's ring.
cluster_ring_has() {
    [[ $(lab_on "$1" botella status --json 2>/dev/null | jq '[.hosts[] | select(.in_ring)] | length') == "$2" ]]
}

cluster_start_botellad() {
    local host=$1 dir=$LAB_DIR/$1
    # Whether KVM works is the same for all: found out once.
    if [[ -e $LAB_DIR/accel ]]; then
        lab_on "$host" sh -c 'mkdir -p /run/botella && cat >/run/botella/accel' <"$LAB_DIR/accel"
    fi
    # shellcheck disable=SC2086 # a list of NAME=VALUE
    lab_spawn "$host" "$dir/log/botellad.log" env ${LAB_DAEMON_ENV-} BOTELLA_CGROUP="${LAB_DIR##*/}/$host/guests" botellad --stderr --debug
    lab_wait 20 "botellad on $host (see $dir/log/botellad.log)" cluster_answers "$host"
    lab_on "$host" cat /run/botella/accel >"$LAB_DIR/accel" 2>/dev/null || rm -f "$LAB_DIR/accel"
}

cluster_answers() { lab_on "$1" botella status --json >/dev/null 2>&1; }

# The zone that `up --zone HOST=ZONE` has given it.
cluster_zone() { cat "$LAB_DIR/$1/zone" 2>/dev/null || echo intranet; }

cluster_address() { echo "$LAN_PREFIX.$((10 + ${1#h}))"; }

# cluster_join HOST TOKEN
cluster_join() {
    lab_on "$1" botella join - --name "$1" --address "$(cluster_address "$1")" <<<"$2" >"$LAB_DIR/$1/log/join.log" 2>&1 ||
        lab_die "botella join failed on $1: $(cat "$LAB_DIR/$1/log/join.log")"
    cluster_start "$1"
}

# The first host makes the cluster, the others join with a token each; the last one of several is the standby
# if it is in the first one's zone.
cluster_start_all() {
    local hosts host token last standby
    mapfile -t hosts < <(lab_hosts)
    last=${hosts[-1]}
    lab_say "cluster: ${hosts[*]}"
    standby=()
    lab_on "${hosts[0]}" botella init lab --name "${hosts[0]}" --address "$(cluster_address "${hosts[0]}")" \
        --zone "$(cluster_zone "${hosts[0]}")" --profile "$(cat "$LAB_DIR/profile")" >"$LAB_DIR/${hosts[0]}/log/init.log" 2>&1 ||
        lab_die "botella init failed: $(cat "$LAB_DIR/${hosts[0]}/log/init.log")"
    cluster_start "${hosts[0]}"
    lab_wait 30 "corosync on ${hosts[0]}" cluster_ring_has "${hosts[0]}" 1
    for host in "${hosts[@]:1}"; do
        [[ $host != "$last" || ,$(cluster_zone "$host"), != *,"$(cluster_zone "${hosts[0]}")",* ]] || standby=(--standby)
        token=$(lab_on "${hosts[0]}" botella join --token --zone "$(cluster_zone "$host")" "${standby[@]}" 2>"$LAB_DIR/$host/log/join.log") ||
            lab_die "botella join --token failed: $(cat "$LAB_DIR/$host/log/join.log")"
        cluster_join "$host" "$token"
    done
    for host in "${hosts[@]}"; do
        array_admit_host "$host" || lab_die "the array does not admit $host"
    done
    lab_wait 30 "the hosts to see each other" cluster_is_whole "${hosts[@]}"
    cluster_is_large || return 0
    lab_wait 60 "corosync's ring" cluster_ring_has "$last" ${#hosts[@]}
}

# Every one of these hosts has a channel to every other one.
cluster_is_whole() {
    local host
    for host; do
        [[ $(lab_on "$host" botella status --json 2>/dev/null | jq '[.hosts[] | select(.self or .channel == "up")] | length') == "$#" ]] ||
            return 1
    done
}
