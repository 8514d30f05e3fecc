# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the variables of lab/lib.sh and lab/mec-site.sh
# What the ministry's run is judged by, all of it seen from outside: consoles, disks, each host's
# writes to the LUNs, and each QEMU's own events.  lab/demo-check judges every guest.
#
#   cpus/GUEST       when its CPUs ran, and where (lab/demo-witness.c)
#   writes/ZONE.HOST what the host wrote to the zone's LUN
#   figures          NAME VALUE, one measurement a line
#   steps            NS TITLE
#   restarted        the guests whose host was killed; no other guest may boot twice

readonly EVIDENCE=$LAB_DIR/evidence

now_ns() { "$LAB_BUILD/lab/demo-check" --now; }
# ms FROM TO: in nanoseconds.
ms() { echo $((($2 - $1 + 500000) / 1000000)); }
figure() { echo "$1 $2" >>"$EVIDENCE/figures"; }

witness_arguments() {
    echo "-chardev pipe,id=witness,path=/var/lib/botella/witness/$1 -mon witness,mode=control"
}

evidence_begin() {
    local zone host
    mkdir -p "$EVIDENCE"/{cpus,writes,verdicts}
    : >"$EVIDENCE/restarted"
    for zone in "${ZONES[@]}"; do
        for host in ${HOSTS_OF[$zone]} "$STANDBY"; do
            mkdir -p "$LAB_DIR/$host/var-lib-botella/witness"
            # shellcheck disable=SC2016,SC2046 # expanded by the inner shell; one word per guest
            lab_spawn net "$LAB_DIR/$host/log/witness.log" bash -c '
                for guest in "${@:5}"; do "$1" "$2" "$3/$guest" "$4/$guest" & done; wait' bash \
                "$LAB_BUILD/lab/demo-witness" "$host" "$LAB_DIR/$host/var-lib-botella/witness" \
                "$EVIDENCE/cpus" $(site_guests "$zone")
        done
    done
    # shellcheck disable=SC2016
    lab_spawn net "$EVIDENCE/memory" sh -c 'while sleep 2; do grep MemAvail /proc/meminfo; done'
}

# cpus_ns GUEST HOST RESUME|STOP SINCE: when QEMU first said so after that time.
cpus_ns() {
    awk -v host="$2" -v what="$3" -v since="$4" '$1 == host && $2 == what && $3 > since {
        print $3; exit }' "$EVIDENCE/cpus/$1"
}
has_resumed() { [[ $(cpus_ns "$1" "$2" RESUME "$3") ]]; }

consoles() { cat /dev/null "$LAB_DIR"/h*/var-lib-botella/log/"$1".console.log 2>/dev/null || :; }
printed() { consoles "$1" | awk '/^record / { n++ } END { print n + 0 }'; }
has_printed() { (($(printed "$1") >= $2)); }

# Prints "GUEST RECORDS" for all guests, in two processes.  The standby's logs come and go.
printed_by_all() {
    { grep -asc '^record ' /dev/null "$LAB_DIR"/h*/var-lib-botella/log/*.console.log || :; } |
        awk -F: '$2 { sub(/.*\//, "", $1); sub(/\..*/, "", $1); n[$1] += $2 }
            END { for (guest in n) print guest, n[guest] }'
}

# have_progressed BEFORE GUEST...
have_progressed() {
    printed_by_all | awk -v guests="${*:2}" 'FILENAME == ARGV[1] { before[$1] = $2; next }
        { now[$1] = $2 }
        END { for (i = split(guests, name); i > 0; i--) if (now[name[i]] <= before[name[i]] + 0)
            exit 1 }' "$1" -
}

# await_progress SECONDS GUEST...: until each has printed a new record.
await_progress() {
    printed_by_all >"$EVIDENCE/before"
    await "$1" "guests to write: ${*:2}" have_progressed "$EVIDENCE/before" "${@:2}"
}

# judge_guest GUEST: its disk is in $LAB_DATA/disks.
judge_guest() {
    local zone host console arguments=() status=0 boots expected
    zone=$(zone_of "$1")
    for host in ${HOSTS_OF[$zone]} "$STANDBY"; do
        console=$LAB_DIR/$host/var-lib-botella/log/$1.console.log
        [[ ! -s $console ]] || arguments+=(--console "$host=$console")
        arguments+=(--writes "$EVIDENCE/writes/$zone.$host")
    done
    [[ $zone != extranet ]] || arguments+=(--snapshots 1) # of the backup
    "$LAB_BUILD/lab/demo-check" --faults --disk "$LAB_DATA/disks/$1" --cpus "$EVIDENCE/cpus/$1" \
        "${arguments[@]}" >"$EVIDENCE/verdicts/$1" || status=$?
    ((status <= 1)) || mec_failed "there is no evidence for $1"
    ((status == 0)) || mec_failed "$1: $(jq -r '.broken | join("; ")' "$EVIDENCE/verdicts/$1")"
    boots=$(consoles "$1" | awk '/^guest: booted / { n++ } END { print n + 0 }')
    expected=$(awk -v guest="$1" '$1 == guest { n++ } END { print n + 1 }' "$EVIDENCE/restarted")
    ((boots == expected)) || mec_failed "$1 has booted $boots times, not $expected"
}

is_unmounted() { ! lab_runs "$1" "/vmfs/$2"; }

judge_zone() {
    local zone=$1 first host guest
    first=$(first_host "$zone")
    for guest in $(site_guests "$zone"); do
        b "$first" stop "$guest" >/dev/null || mec_failed "botella stop $guest"
        lab_on "$first" dd "if=/vmfs/$zone/vms/$guest/disk0.img" "of=$LAB_DATA/disks/$guest" \
            bs=1M count=$(($(printed "$guest") / 256 + 2)) iflag=direct status=none
    done
    for host in ${HOSTS_OF[$zone]} "$STANDBY"; do
        await 60 "umount of $zone on $host" lab_on "$host" umount "/vmfs/$zone"
        await 60 "mount.botella of $zone on $host to exit" is_unmounted "$host" "$zone"
    done
    lab_on "$first" fsck.botella "$(array_source "${LUN_OF[$zone]}")" || mec_failed "fsck of $zone"
    for guest in $(site_guests "$zone"); do judge_guest "$guest"; done
}

# Prints all figures as one JSON object.
evidence_figures() {
    local least_kib
    least_kib=$(awk 'NR == 1 || $2 < least { least = $2 } END { print least }' "$EVIDENCE/memory")
    jq -s --rawfile figures "$EVIDENCE/figures" --argjson hosts "$(lab_hosts | wc -l)" \
        --argjson seconds $SECONDS --argjson memory $((memory_before_mib - least_kib / 1024)) '
        ([$figures | split("\n")[] | select(. != "") | split(" ")] | group_by(.[0]) |
            map({ key: .[0][0], value: map(.[1] | tonumber) }) | from_entries) as $all |
        def p50($name): $all[$name] | sort | .[(length - 1) / 2 | floor];
        { headline: { hosts: $hosts, guests: length,
                      migrate_downtime_ms_p50: p50("migrate_downtime_ms"),
                      failover_first_ms_p50: p50("failover_first_ms"),
                      failover_last_ms_p50: p50("failover_last_ms"),
                      lost: map(.lost) | add,
                      double: map(.double + .two_running + .two_writing + .foreign_writes) | add },
          records: map(.records) | add, seconds: $seconds, memory_mib: $memory } + $all' \
        "$EVIDENCE"/verdicts/*
}

# evidence_verdict OUTPUT: sets 'headline'.
evidence_verdict() {
    local zone guest
    step "stop, unmount, verdict"
    mkdir -p "$LAB_DATA/disks"
    for guest in $(site_guests); do
        sort -k 3,3n "$EVIDENCE/cpus/$guest" | sed "s/^/cpus $guest /"
    done | cat - <(sed 's/^/step /' "$EVIDENCE/steps") |
        awk -v standby="$STANDBY" -f "$mec_here/mec-timeline.awk" >"$1/timeline.svg"
    for zone in "${ZONES[@]}"; do judge_zone "$zone"; done
    evidence_figures >"$1/figures.json"
    jq -r '"   \(.records) records; \(.seconds) s; \(.memory_mib) MiB of memory at most"' \
        "$1/figures.json"
    echo "   picture: $1/timeline.svg; figures: $1/figures.json"
    # shellcheck disable=SC2034 # for lab/mec.sh
    headline=$(jq .headline "$1/figures.json")
}
