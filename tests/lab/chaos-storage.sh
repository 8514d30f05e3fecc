# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2016,SC2317,SC2034,SC2119 # chaos.sh has the rest
# ./setup chaos --transport: the storage faults, with three standalone hosts that all write.  It
# replaces the table and the cases of chaos.sh.  h1 is the victim.  It mounts first, because LIO
# treats the host that has made the reservation differently.
# shellcheck source=tests/lab/transports.sh
. "$srcdir/tests/lab/transports.sh"

writer_pause=0.02

chaos_table() {
    cat <<'TABLE'
power|h1 loses power|only h1 is fenced; its acknowledged writes are kept
freeze|h1 is frozen with writes in flight, and thawed after its recovery|none of them lands
path-loss|each path of h1 goes silent in turn|no write fails, and no host is fenced
late-write|a path of h1 breaks, and delivers its last write later|it overwrites nothing
target-restart|the array is switched off and on again|no acknowledged write is lost
TABLE
}

# What the mounts have logged since the case began.
case_log() {
    local host
    for host in h1 h2 h3; do
        tail -n "+$((logged[$host] + 1))" "$LAB_DIR/$host/log/syslog.log"
    done
}
fences() { case_log | grep -o 'fencing slot [0-9]*' | sort -u | wc -l || :; }
has_recovered() { [[ $(case_log) == *"is recovered"* ]]; }
await_recovery() {
    local began=$SECONDS
    until_true 70 "the recovery of h1" has_recovered
    figure="recovered after $((SECONDS - began)) s" fenced=1
}

mount_on() {
    on "$1" 120 mount --mkdir -t botella "$(array_source)" "$VOLUME" \
        -o "standalone,host=$1,hostid=00000000-0000-4000-8000-00000000000${1#h},zone=z"
}
await_paths() { until_true 60 "both paths of $1" has_both_paths "$1"; }
unmount_on() {
    on "$1" 60 umount "$VOLUME" || :
    until_true 60 "mount.botella on $1 to end" gone "$1" mount.botella
}

case_power() {
    node_cut h1 san down
    node_kill h1
    await_recovery
    writers_stop h2 h3
    "${transport}_host" h1
    await_paths h1
    if [[ $transport == multipath ]]; then
        until_true 60 "udev to map the volume's protective partition" \
            on h1 20 test -b "$(array_source)-part1"
    fi
    mount_on h1
}

case_freeze() {
    local ring
    node_cut h1 san down
    sleep 1
    node_freeze h1
    await_recovery
    ring=$(writer_ring h2 h1)
    node_cut h1 san up
    node_thaw h1
    until_true 70 "h1 to notice the fence" writer_has_ended h1
    writers_stop h2 h3
    unmount_on h1
    await_paths h1
    mount_on h1
    [[ $(writer_ring h3 h1) == "$ring" ]] || test_fail "h1 has written after its recovery"
}

lacks_a_path() { ! has_both_paths h1; }
case_path-loss() {
    local path
    for path in 1 2; do
        path_cut h1 $path
        until_true 60 "h1 to miss path $path" lacks_a_path
        writers_continue h1
        path_mend
        await_paths h1
        writers_continue h1
    done
    writers_stop h1 h2 h3
    figure="h1 paused for $(writers_pause h1)"
}

case_late-write() {
    local put='for word; do
        yes $word 2>&- | dd of=$0 bs=4k count=1 iflag=fullblock oflag=direct conv=notrunc,fsync \
            status=none || exit
    done'
    on h1 60 sh -c "$put" "$VOLUME/block" first
    rm -f "$LAB_DIR/late.delivered"
    : >"$LAB_DIR/late"
    on h1 120 sh -c "$put" "$VOLUME/block" late
    [[ ! -e $LAB_DIR/late ]] || test_fail "the write has completed before its lost copy arrived"
    on h2 120 sh -c "$put" "$VOLUME/block" new
    await_paths h1
    [[ $(on h3 60 head -n 1 "$VOLUME/block") == new ]] || test_fail "a flushed write is lost"
    writers_stop h1 h2 h3
    figure="h1 paused for $(writers_pause h1)"
}

# A host with unflushed writes gives the volume up, so the others may fence it.
case_target-restart() {
    local host
    node_kill array
    until_true 30 "the end of the array" node_is_dead array
    "${transport}_array"
    : >"$LAB_DIR/stop-writers"
    for host in h1 h2 h3; do until_true 120 "the writer on $host" writer_has_ended $host; done
    for host in h1 h2 h3; do
        grep -q ^error "$(writer_log $host)" || continue
        fenced=$((fenced + 1))
        unmount_on $host
        await_paths $host
        mount_on $host
    done
    figure="$fenced hosts had unflushed writes" sound=()
}

chaos_case() {
    local what must host figure fenced=0 sound=(h2 h3)
    local -A logged
    chaos_name=$1
    IFS='|' read -r _ what must <<<"$(chaos_row "$1")"
    test_say "$1: $what"
    for host in h1 h2 h3; do logged[$host]=$(wc -l <"$LAB_DIR/$host/log/syslog.log"); done
    writers_start h1 h2 h3
    "case_$1"
    (($(fences) <= fenced)) || test_fail "a healthy host was fenced"
    writers_verify h2 h1 h3
    writers_verify h3 h2
    [[ ! ${sound[*]} ]] || figure+=", survivors paused for $(writers_pause "${sound[@]}")"
    echo "case|$1|$what|$must|$figure"
    chaos_name='' chaos_count=$((chaos_count + 1))
}

chaos_up() {
    local host
    exec </dev/null
    test_say "three hosts that reach the LUN by $transport"
    lab down
    transport_up
    for host in h1 h2 h3; do "${transport}_host" $host; done
    for host in h1 h2 h3; do await_paths $host; done
    on h1 120 mkfs.botella -q --label fast --zone z "$(array_source)"
    for host in h1 h2 h3; do mount_on $host; done
    on h1 20 botella volume show fast | grep ^Fencing
    [[ $transport == nvme ]] || lio_slow_down
}
chaos_renew() { :; }

judge() {
    local host
    for host in h1 h2 h3; do unmount_on $host; done
    on h1 120 fsck.botella "$(array_source)" || test_fail "fsck.botella found something"
}
