#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What Botella is for, in one run: three hosts and a LUN; a guest starts on h1, moves to h2 while it writes, h2 dies, and the guest goes
# on on the standby h3, which nobody told to.  At the end lab/demo-check.c judges from outside.

set -euo pipefail
demo_here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$demo_here/lab.sh"

readonly GUEST=web VOLUME=/vmfs/fast RECORDS=200 RECORDS_COPYING=20 BOOT_SECONDS=180
keep='' repair='' profile=fast array=lio sabotage='' order=cut lab_options=() hosts=(h1 h2 h3)
. "$demo_here/demo-evidence.sh"
. "$demo_here/demo-repair.sh"
. "$demo_here/demo-sabotage.sh"
. "$demo_here/web.sh"
. "$demo_here/../tests/access/accounts.sh"

demo_usage() {
    cat <<'HELP'
Usage: sudo ./setup demo [OPTION]...
Runs three hosts on this machine, formats and mounts a LUN, boots a guest, migrates it, kills its host, and sees it come back.

  --sites               instead: two sites, replication, failover and failback (./setup demo --sites --help)
  --keep                leave the lab up afterwards, and print the address of the console and a login
                        (./setup lab down ends it)
  --repair              at the end, corrupt a sector of the guest's disk, and see it repaired
  --profile fast|safe   how soon a silent host is suspected (fast)
  --array lio|tgt       the kind of array (lio)
  --like NAME           let it answer like that product; --like list names them
  --unmasked            the array admits every initiator, not only the hosts' names
  --order cut|kill      how h2 dies: network first, or everything killed first (cut)
  --sabotage lost|double|two-writers
                        break a promise in the running system: the demo must fail

Its last line is "demo: ok ..." with what was measured, or "demo: FAILED reason (logs in DIR)".
Exit status: 0 ok, 1 failed, 2 usage, 3 refused (not root, or a lab is already up), 130 or 143 interrupted.
HELP
}

say() { printf '\n== %s\n' "$*"; }
# Runs a command on a host, shown as one would type it there.
typed() {
    local host=$1 word shown=''
    shift
    for word; do
        [[ $word != *[!A-Za-z0-9_./:=,@%+-]* ]] || word=\'$word\'
        shown+=" $word"
    done
    printf '%s#%s\n' "$host" "$shown"
    lab_on "$host" "$@"
}

demo_refuse() {
    echo "demo: $*" >&2
    exit 3
}

# demo_failed REASON: keeps what may tell why, takes the lab away, says so.
demo_failed() {
    local logs host
    trap - EXIT ERR
    trap '' INT TERM
    logs=$(mktemp -d /var/tmp/botella-demo.XXXXXX)
    cp "$LAB_DIR"/{disk,cpus,verdict.json,ping.log,migrate.json,array/console.log} "$logs/" 2>/dev/null || :
    for host in "${hosts[@]}"; do
        mkdir -p "$logs/$host"
        cp -r --no-preserve=ownership "$LAB_DIR/$host"/{log,writes,cpus,second.console} "$logs/$host/" 2>/dev/null || :
        # Without the pipes in there.
        cp -r --no-preserve=ownership "$LAB_DIR/$host"/var-lib-botella/{log,*.json*} "$logs/$host/" 2>/dev/null || :
    done
    if [[ -n $keep ]]; then
        lab_release
    else
        lab_down || echo "demo: the lab could not be taken away whole: try ./setup lab down" >&2
    fi
    echo "demo: FAILED $* (logs in $logs)"
    exit "${demo_status:-1}"
}
demo_interrupted() {
    demo_status=$1
    demo_failed interrupted
}

# wait_records HOST COUNT SECONDS: until the guest has printed so many on that host's console; shows progress.
# It fails after SECONDS without a new record, so a busy machine only takes longer.
wait_records() {
    local host=$1 want=$2 deadline=$((SECONDS + $3)) shown=-1 count before=0
    until has_printed "$host" "$want"; do
        count=$(printed "$host")
        ((count == before)) || before=$count deadline=$((SECONDS + $3))
        ((SECONDS < deadline)) || demo_failed "the guest has printed $count of $want records on $host"
        if ((count / 100 != shown)); then
            shown=$((count / 100))
            echo "   $count records on $host"
        fi
        sleep 0.2
    done
    echo "   $(printed "$host") records on $host"
}

demo_options() {
    while (($#)); do
        case $1 in
        --keep) keep=yes ;;
        --repair) repair=yes ;;
        --unmasked) lab_options+=(--unmasked) ;;
        --profile) profile=${2:-}; shift ;;
        --array) array=${2:-}; shift ;;
        --like) like_check "${2:-}" || exit 2; lab_options+=(--like "$2"); shift ;;
        --order) order=${2:-}; shift ;;
        --sabotage) sabotage=${2:-none}; shift ;;
        --help | -h) demo_usage; exit 0 ;;
        *) demo_wrong "what is $1?" ;;
        esac
        shift || demo_wrong "the last option wants a value"
    done
    [[ $profile == fast || $profile == safe ]] || demo_wrong "--profile takes fast or safe"
    [[ $array == lio || $array == tgt ]] || demo_wrong "--array takes lio or tgt"
    [[ $order == cut || $order == kill ]] || demo_wrong "--order takes cut or kill"
    [[ -z $sabotage || $sabotage == lost || $sabotage == double || $sabotage == two-writers ]] ||
        demo_wrong "--sabotage takes lost, double or two-writers"
}
demo_wrong() {
    echo "demo: $*; see ./setup demo --help" >&2
    exit 2
}

demo_volume() {
    local host source
    source=$(array_source)
    say "a volume on the LUN, mounted on all three"
    typed h1 mkfs.botella --label fast --zone intranet --profile "$profile" "$source" || demo_failed "mkfs.botella"
    # The filters are the witness of what each host writes, below the filesystem; nobody needs them outside of tests.
    for host in "${hosts[@]}"; do
        lab_on "$host" mkdir -p "$VOLUME"
        typed "$host" mount -t botella -o "debug-filter=$(sabotage_filter "$host")" "$source" "$VOLUME" ||
            demo_failed "mount on $host"
    done
    lab_wait 20 "botellad to see the volume" demo_volume_seen || demo_failed "botellad does not see the volume"
}
demo_volume_seen() {
    local host
    for host in "${hosts[@]}"; do
        [[ $(lab_on "$host" botella volume ls --json | jq length) == 1 ]] || return 1
        grep -q 'volume.mounted' "$LAB_DIR/$host/var-lib-botella/events.jsonl" || return 1
    done
}

demo_guest() {
    say "a guest: Debian's cloud kernel; it appends numbered records to its disk and prints each after its flush"
    mkdir -p "$LAB_DIR/guest"
    guest_image_make "$LAB_DIR/guest"
    # qemu.args: a monitor for the witness of when its CPUs run.
    typed h1 botella create $GUEST memory=192M boot.kernel=vmlinuz boot.initrd=initrd.gz \
        "boot.append=console=ttyS0 quiet no_timer_check panic=-1 mitigations=off guest.ip=$GUEST_ADDRESS" nic.0.network=br0 \
        migrate.bandwidth=96M "qemu.args=-chardev pipe,id=witness,path=$WITNESS_PATH -mon chardev=witness,mode=control" \
        --disk 1G || demo_failed "botella create"
    typed h1 cp "$LAB_DIR/guest/vmlinuz" "$LAB_DIR/guest/initrd.gz" "$VOLUME/vms/$GUEST/" || demo_failed "copying the kernel"
    typed h1 botella start $GUEST || demo_failed "botella start"
    wait_records h1 $RECORDS $BOOT_SECONDS
}

# On a busy machine the guest may write slowly, and its memory would be copied before it has written enough records.  So h1 sends
# no more than the first part of the memory until it has.  A kernel that cannot do that leaves it to the guest's speed.
copy_hold() {
    lab_net_on h1 nft -f - 2>/dev/null <<RULES || :
table inet demo {
    chain output { type filter hook output priority filter; tcp dport 7422-7453 quota over 16 mbytes drop; }
}
RULES
}
copy_begun() { [[ -n $(event h1 'select(.event == "migrate.copying")') ]]; }
# copy_release PID: of the command that migrates.
copy_release() {
    until copy_begun; do
        kill -0 "$1" 2>/dev/null || return 0
        sleep 0.05
    done
    # The next record may have been written before the copy began.
    wait_records h1 $(($(printed h1) + 1 + RECORDS_COPYING)) 60
    lab_net_on h1 nft delete table inet demo 2>/dev/null || :
}

demo_migrate() {
    local stop_ns resume_ns pinger migration
    say "live migration to h2, while it writes and is pinged"
    # In the subshell's place, so that the signal comes to ping itself.
    (exec nsenter -t "$(lab_pid net)" -n -- ping -n -i 0.1 -w 120 "$GUEST_ADDRESS") >"$LAB_DIR/ping.log" 2>&1 &
    pinger=$!
    sleep 1
    printf 'h1# botella migrate %s h2\n' $GUEST
    copy_hold
    lab_on h1 timeout 120 botella migrate $GUEST h2 --json >"$LAB_DIR/migrate.json" &
    migration=$!
    copy_release "$migration"
    wait "$migration" || demo_failed "botella migrate"
    sleep 1
    kill -INT "$pinger"
    wait "$pinger" || :
    migrate_total_ms=$(jq '.total_ms | floor' "$LAB_DIR/migrate.json")
    ping_lost=$(awk '/packets transmitted/ { print $1 - $4 }' "$LAB_DIR/ping.log")
    copying_ns=$(event h1 'select(.event == "migrate.copying") | .now_ns')
    stop_ns=$(cpus_ns h1 STOP)
    resume_ns=$(cpus_ns h2 RESUME)
    [[ -n $stop_ns && -n $resume_ns && -n $copying_ns && -n $ping_lost ]] || demo_failed "the witnesses of the migration are silent"
    migrate_downtime_ms=$(awk -v from="$stop_ns" -v to="$resume_ns" 'BEGIN { printf "%.0f", (to - from) / 1e6 + 0.5 }')
    echo "   migrated in $migrate_total_ms ms; downtime $migrate_downtime_ms ms; $ping_lost pings lost"
    wait_records h2 $RECORDS 60
}

demo_kill() {
    local host
    say "h2 dies: $([[ $order == cut ]] && echo 'its network is cut, then everything on it is killed' ||
        echo 'everything on it is killed, then its network is cut')"
    for host in h1 h3; do
        lab_has_no_guest "$host" || demo_failed "a second guest exists on $host"
    done
    cut_ns=$(now_ns)
    if [[ $order == cut ]]; then
        node_cut h2 all down
        killed_ns=$(node_kill_timed h2)
    else
        killed_ns=$(node_kill_timed h2)
        node_cut h2 all down
    fi
    lab_wait 20 "the end of h2's processes" demo_h2_empty || demo_failed "h2's processes do not end"
    echo "   no operator action from here on"
    wait_records h3 $RECORDS $BOOT_SECONDS
    [[ $sabotage != double ]] || sabotage_second_start
}
demo_h2_empty() { grep -qx 'populated 0' "$(lab_cgroup_root)/h2/cgroup.events"; }

demo_end() {
    local host
    evidence_timeline
    [[ -z $repair ]] || demo_repair
    say "the end: stop, unmount, look from outside"
    sabotage_second_end
    typed h3 botella stop $GUEST || demo_failed "botella stop"
    evidence_disk || demo_failed "reading the disk"
    for host in h1 h3; do
        typed "$host" umount "$VOLUME" || demo_failed "umount on $host"
    done
    lab_wait 20 "the daemons to end" demo_unmounted || demo_failed "mount.botella does not end"
    typed h1 fsck.botella "$(array_source)" || demo_failed "fsck.botella found something"
}
demo_unmounted() { ! lab_runs h1 mount.botella && ! lab_runs h3 mount.botella; }

demo_verdict() {
    local verdict=0
    evidence_judge || verdict=$?
    ((verdict <= 1)) || demo_failed "the judge could not look"
    evidence_figures
    say "the verdict"
    jq -r '"   \(.records) records on the disk, \(.printed) of them printed, \(.copied) written while memory was copied",
        "   lost: \(.lost), twice: \(.double), two running: \(.two_running), two writing: \(.two_writing + .foreign_writes)",
        (.hosts | to_entries[] | "   \(.key): printed \(.value.printed), wrote \(.value.writes)")' "$LAB_DIR/verdict.json"
    ((verdict == 0)) || demo_failed "$(jq -r '.broken | join("; ")' "$LAB_DIR/verdict.json")"
    records=$(jq .records "$LAB_DIR/verdict.json")
    lost=$(jq .lost "$LAB_DIR/verdict.json")
    double=$(jq '.double + .two_running + .two_writing + .foreign_writes' "$LAB_DIR/verdict.json")
}

# The account exists only on h1, not on this machine.
demo_console() {
    local password
    password=$(head -c 12 /dev/urandom | base64 | tr +/ xy)
    pam_account "$LAB_DIR/h1/etc-botella" demo "$password" &&
        lab_on h1 botella grant add user:demo administrator --cluster >/dev/null &&
        lab_web_start h1 "$LAB_BUILD/web/console/work/dist" || return 1
    say "the console (its certificate is self-signed)"
    echo "   address:  $web_url/"
    echo "   user:     demo"
    echo "   password: $password"
    echo
}

# Leaves the lab up with the volume mounted where somebody lives.
demo_keep() {
    local host
    say "the lab stays up"
    for host in h1 h3; do
        typed "$host" mount -t botella "$(array_source)" "$VOLUME" || echo "   $host could not mount it again"
    done
    lab_release
    echo "   a shell on a host: ./setup lab shell h1 (there: botella status, botella start $GUEST)"
    echo "   the dead host comes back with ./setup lab start h2; ./setup lab down ends it all"
    demo_console || demo_failed "the console does not start"
}

# However it ends without having said so: where a part of the lab has given up, it has said why.
demo_ended() { demo_failed "${lab_died:-ended with status $1}"; }

demo_main() {
    if [[ ${1:-} == --only-check ]]; then       # ./setup demo: are these options ours?
        demo_options "${@:2}"
        return
    fi
    demo_options "$@"
    [[ $(id -u) == 0 ]] || demo_refuse "this makes namespaces, mounts and virtual machines: run it as root (sudo ./setup demo)"
    lab_in_use >/dev/null || demo_refuse "$(lab_in_use)"
    trap 'demo_interrupted 130' INT
    trap 'demo_interrupted 143' TERM
    trap 'demo_ended $?' EXIT
    # Not in subshells: those of daemons that a dying host takes along end with an error, too.
    trap '[[ $BASHPID != "$$" ]] || demo_failed "line $LINENO"' ERR
    set -E
    say "three hosts, an array ($array), corosync and botellad (profile $profile)"
    lab_up --hosts 3 --array "$array" --profile "$profile" "${lab_options[@]}"
    evidence_begin
    demo_volume
    demo_guest
    demo_migrate
    demo_kill
    demo_end
    demo_verdict
    trap '' INT TERM
    if [[ -n $keep ]]; then
        demo_keep
    else
        lab_down || demo_failed "the lab does not go away"
    fi
    trap - EXIT ERR
    echo "demo: ok migrate_total_ms=$migrate_total_ms migrate_downtime_ms=$migrate_downtime_ms ping_lost=$ping_lost" \
        "failover_detect_ms=$failover_detect_ms failover_fence_ms=$failover_fence_ms failover_running_ms=$failover_running_ms" \
        "failover_guest_ms=$failover_guest_ms records=$records lost=$lost double=$double"
}

[[ ${BASH_SOURCE[0]} != "$0" ]] || demo_main "$@"
