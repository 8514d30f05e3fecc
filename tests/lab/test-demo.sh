#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# The demo: it passes, also with the other order of dying and the slower profile; it fails, each time for the reason that was made
# on purpose, with every kind of sabotage; Ctrl-C, bad usage and missing root.  Nothing of it stays behind.
# About ten minutes.  test-demo.sh NAME... runs only these: refusals, interrupt, good, tgt, kill, lost, double, two-writers.

. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/lists.sh"
demo_sh=$srcdir/lab/demo.sh

work=$(mktemp -d)
chmod 755 "$work"
demo_test_ended() {
    local status=$?
    rm -rf "$work"
    (exit "$status") || test_ended          # which looks at $?
    test_ended
}

# run_demo STATUS PATTERN OPTION...: ends with this status, and its last line matches.
run_demo() {
    local want=$1 pattern=$2 status=0 last
    shift 2
    timeout -k 5 300 "$demo_sh" "$@" >"$work/output" 2>&1 || status=$?
    last=$(tail -n 1 "$work/output")
    test_say "demo $* -> $status: $last"
    if ((status != want)) || ! [[ $last =~ ^$pattern$ ]]; then
        tail -n 60 "$work/output"
        test_fail "demo $*: status $status, not $want, or the last line is not: $pattern"
    fi
}

# says_not WORD...: the last line names none of these.
says_not() {
    local word
    for word; do
        [[ $(tail -n 1 "$work/output") != *"$word"* ]] || test_fail "it also says '$word'"
    done
}

# The logs that a failed demo names are there; takes them away.
logs_are_there() {
    local logs
    logs=$(sed -n '$s/.*(logs in \(.*\))$/\1/p' "$work/output")
    [[ $logs == /var/tmp/botella-demo.* && -s $logs/h1/log/botellad.log ]] || test_fail "there are no logs in '$logs'"
    rm -rf "$logs"
}

readonly N='[0-9]+'
readonly OK="demo: ok migrate_total_ms=$N migrate_downtime_ms=$N ping_lost=$N failover_detect_ms=$N failover_fence_ms=$N \
failover_running_ms=$N failover_guest_ms=$N records=$N lost=0 double=0"
readonly LOGS='\(logs in /var/tmp/botella-demo\.[A-Za-z0-9]+\)'

# What a good run's figures must be to each other, however fast the machine is.
figures_fit() {
    local total downtime running guest records detect fence
    read -r total downtime detect fence running guest records < <(tail -n 1 "$work/output" | tr ' ' '\n' | awk -F= '
        { v[$1] = $2 }
        END { print v["migrate_total_ms"], v["migrate_downtime_ms"], v["failover_detect_ms"], v["failover_fence_ms"],
              v["failover_running_ms"], v["failover_guest_ms"], v["records"] }')
    ((records >= 600 && downtime > 0 && total >= downtime && detect > 0 && running >= detect + fence && guest > running)) ||
        test_fail "figures that cannot be: $(tail -n 1 "$work/output")"
    grep -qE 'run under (TCG|KVM)' "$work/output" || test_fail "it does not say what runs the guests"
}

run_refusals() {
    run_demo 2 'demo: .*--sabotage takes.*' --sabotage nonsense
    run_demo 2 'demo: .*--help' --nonsense
    run_demo 2 'demo: .*--help' --profile
    # As anybody else, from a place that anybody can read.
    cp -r "$srcdir/lab" "$work"
    install -D -m 644 "$srcdir/tests/access/accounts.sh" "$work/tests/access/accounts.sh"
    demo_sh=$work/as-nobody
    printf '#!/bin/sh\nexec setpriv --reuid=65534 --regid=65534 --clear-groups %s "$@"\n' "$work/lab/demo.sh" >"$demo_sh"
    chmod 755 "$demo_sh" "$work/lab"/*.sh
    run_demo 3 'demo: .*run it as root.*'
    demo_sh=$srcdir/lab/demo.sh
}

# Ctrl-C goes to all processes of the terminal's foreground group.
run_interrupt() {
    local demo status=0
    env --default-signal=INT setsid "$demo_sh" >"$work/output" 2>&1 &
    demo=$!
    until_true 120 "records of the guest" grep -q '[1-9][0-9]* records on h1' "$work/output"
    kill -INT -- "-$demo"
    wait "$demo" || status=$?
    test_say "demo, interrupted -> $status: $(tail -n 1 "$work/output")"
    ((status == 130)) || test_fail "the status of an interrupted demo is $status, not 130"
    [[ $(tail -n 1 "$work/output") =~ ^demo:\ FAILED\ interrupted\ $LOGS$ ]] || test_fail "its last line is another one"
    logs_are_there
}

run_good() {
    run_demo 0 "$OK"
    figures_fit
}
# An old array: RESERVE(6), and the dead are fenced by time.
run_tgt() {
    run_demo 0 "$OK" --array tgt --repair
    grep -q 'repaired disk0.img from restore point' "$work/output" || test_fail "it shows no repair"
    figures_fit
}
# The address and the login that --keep has printed.
login_works() {
    local address password
    address=$(sed -n 's/^ *address: *//p' "$work/output")
    password=$(sed -n 's/^ *password: *//p' "$work/output")
    [[ $address == https://127.0.0.1:* ]] || test_fail "no loopback address: $address"
    curl -ksS --noproxy '*' --json "{\"user\": \"demo\", \"password\": \"$password\"}" "${address}api/v1/session" |
        jq -e '.role == "administrator"' >/dev/null || test_fail "the demo's login does not work"
}
run_kill() {
    run_demo 0 "$OK" --order kill --profile safe --keep
    figures_fit
    login_works
    is_as_documented
    lab down
}

# What the demo leaves on the LUN is what docs/reference/format.md says: a reader written from that alone finds in the array's file, after
# everybody has unmounted, what is seen through a mount; the guest's disk among it, with its records.
is_as_documented() {
    local host names
    on h1 1200 bash -c '. "$1" && cd "$2" && list_files' bash "$srcdir/tests/vmfs/list-files.sh" "$VOLUME" >"$work/seen" ||
        test_fail "listing the volume"
    for host in h1 h3; do
        on $host 60 umount "$VOLUME" || test_fail "umount on $host"
        until_true 20 "mount.botella on $host to end" gone $host mount.botella
    done
    on h1 60 fsck.botella "$(array_source)" || test_fail "fsck.botella found something"
    "$srcdir/tests/vmfs/dump-volume.pl" "$LAB_DATA/lun0.img" >"$work/dumped" || test_fail "dump-volume.pl"
    LC_ALL=C sort -o "$work/dumped" "$work/dumped"
    diff "$work/seen" "$work/dumped" >"$work/differ" || { head -n 20 "$work/differ"; test_fail "the listings differ"; }
    names=$(cut -f 1 "$work/dumped" | tr '\n' ' ')
    for host in disk0.img guest.conf run.json vmlinuz; do
        [[ " $names" == *" ./vms/$GUEST/$host "* ]] || test_fail "the reader does not find $host: $names"
    done
    test_say "a reader written from docs/reference/format.md finds the same $(wc -l <"$work/dumped") names, sizes and contents"
}
run_lost() {
    run_demo 1 "demo: FAILED lost: 1 of $N records, the first is $N, printed on h3 $LOGS" --sabotage lost
    logs_are_there
}
run_double() {
    run_demo 1 "demo: FAILED two running: h1 and h3, .*double: $N of $N records, .* $LOGS" --sabotage double
    says_not "in intervals" "not seen" "too few"
    logs_are_there
}
run_two_writers() {
    run_demo 1 "demo: FAILED two writing: h1 and h2, in intervals .*two writing: h1 and h3, .* $LOGS" --sabotage two-writers
    says_not "two running" "double" "lost" "not seen" "too few"
    logs_are_there
}

test_requires
trap demo_test_ended EXIT
trap 'exit 1' INT TERM
lab down
mkdir -p "$LAB_CACHE"
kernel_fetch
lists_begin "$work/before"
(($#)) || set -- refusals interrupt good tgt kill lost double two-writers
for name; do
    "run_${name//-/_}"
    nothing_stays "$work/before" "$name"
done
echo "ok"
