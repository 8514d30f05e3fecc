#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Changes of one definition from three hosts at once: they wait for each other, and none is lost.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/templates/definitions.sh"
hosts=(a b c)

# at_once COUNT FUNCTION: runs "FUNCTION HOST N" in parallel, and counts the successes in "passed".
at_once() {
    local n pids=()
    : >"$dir/parallel.log"
    for ((n = 0; n < $1; n++)); do
        "$2" "${hosts[n % 3]}" $n >/dev/null 2>>"$dir/parallel.log" &
        pids+=($!)
    done
    passed=0
    for n in "${pids[@]}"; do ! wait "$n" || passed=$((passed + 1)); done
}
all_pass() { at_once "$@" && is $passed "$1" "successes ($(<"$dir/parallel.log"))"; }
count() { grep -c "$2" "$(conf "$1")" || :; }

set_and_read() {
    "$1" set s "nic.$2.network=lan" && holds '.errors == null and .uuid != ""' "$1" show s &&
        holds 'any(.[]; .name == "s")' "$1" list
}
case_set() {
    new s
    all_pass 12 set_and_read
    is "$(count s '^nic')" 12 "stored keys"
}

add_disk() { "$1" disk add d 1M; }
case_disk_add() {
    new d
    all_pass 9 add_disk
    is "$(count d '^disk.*file')" 10 "attached disks"
    is "$(find "$dir/a/here/vms/d" -name '*.img' | wc -l)" 10 images
}

any_change() {
    case $(($2 % 4)) in
    0) "$1" disk add m 1M ;;
    1) "$1" nic add m lan ;;
    2) "$1" set m "cdrom.$(($2 / 4)).file=cd.iso" ;;
    3) "$1" snapshot create m "s$2" ;;
    esac
}
case_mixed() {
    local name
    new m
    all_pass 8 any_change
    is "$(count m '^disk.*file') $(count m '^nic.*network') $(count m ^cdrom)" "3 2 2" devices
    for name in s3 s7; do # each has exactly the disks of its definition
        reports '[]' .unchanged a rollback m $name --dry-run
    done
}

create_one() { "$1" create one memory=32M "description=$2" --disk 1M --volume here; }
rename_one() { "$1" rename one "renamed$2"; }
case_one_name() {
    local name
    at_once 3 create_one
    is $passed 1 "creations of one name"
    at_once 3 rename_one
    is $passed 1 "renames of one guest"
    name=$(basename "$dir"/a/here/vms/renamed?)
    is "$(value "$name" name)" "$name" "the name in guest.conf"
}

case_all_or_nothing() {
    new atom
    cp "$(conf atom)" "$dir/before"
    expect 2 cpu.count b set atom memory=64M cpu.count=many
    expect 2 "followed by a number" b set atom memory=64M disk.=
    cmp "$(conf atom)" "$dir/before" || fail "a refused set has changed guest.conf"
    expect 0 "" b set atom cpu.sockets=2 cpu.count=4 display= tags=
    is "$(value atom cpu.sockets)/$(value atom cpu.count)/$(value atom display)" 2/4/ keys
}

# start_after GUEST ARGUMENT...: host b runs the command after host a has read guest.conf.
start_after() {
    local starter
    new "$1"
    echo start.read >"$dir/a/run/botella/debug-stop"
    a start "$1" &>"$dir/start.log" &
    starter=$!
    wait_until grep -q '^State:.T' "/proc/${running[a]}/status"
    expect 0 "" b "${@:2}"
    kill -CONT "${running[a]}"
    ! wait $starter || fail "$1 has started with an outdated definition"
    grep -q "${refusal:-changed its definition}" "$dir/start.log" || fail "$(<"$dir/start.log")"
    for host in "${hosts[@]}"; do wait_until sees_alive "$host" 2; done
}
case_start() {
    start_after gold template gold
    reports '"stopped"' .state a show gold
    start_after larger set larger memory=48M # as a rollback does
    start_after late disk add late 1M
    expect 0 "" a start late
    expect 0 "" a stop late
}

case_start_of_a_renamed_guest() {
    refusal="No such file" start_after old rename old newer
    [[ ! -e $dir/a/here/vms/old ]] || fail "the start has recreated the folder"
    new old
}

case_first_start() {
    new fresh
    expect 0 "" a disk add fresh 1M
    [[ -e $dir/b/here/vms/fresh/run.json ]] || fail "the change has not held a run record"
    expect 0 "" b start fresh
    expect 0 "" b stop fresh
}

# hold GUEST: host c has its lock until "kill_hard holder".
hold() {
    rm -f "$dir/locked"
    (exec 9<"$dir/c/here/.locks/$1" && flock 9 && touch "$dir/locked" && exec sleep 600) &
    # shellcheck disable=SC2034 # the clean-up reads it
    running["holder"]=$!
    wait_until test -e "$dir/locked"
}

# The state between the two steps of a rollback, and after its host has died there.
case_start_during_rollback() {
    new back
    hold back
    setfattr -n user.botella.changing -v 1 "$dir/c/here/vms/back"
    ! a start back &>"$dir/start.log" || fail "it has started"
    grep -q "changed its definition" "$dir/start.log" || fail "$(<"$dir/start.log")"
    kill_hard holder
    flock "$dir/a/here/.locks/back" true # the kernel releases it in the background
    expect 0 "" a start back
    is "$(getfattr -d "$dir/a/here/vms/back")" "" attributes
    expect 0 "" a stop back
}

case_deploy() {
    local deployer
    new base
    expect 0 "" a template base
    hold base
    a create child --from base &
    deployer=$!
    wait_until holds 'any(.. | objects; .state == "running" and .call != null)' a tasks
    sed -i 's/^memory = .*/memory = 48M/' "$(conf base)"
    kill_hard holder
    wait $deployer || fail "the deployment has failed"
    is "$(value child memory)" 48M memory
}

bring_back() {
    local volumes=(here cold)
    "$1" restore twin --from "$dir/nas" --as "twin$2" --keep-identity --volume "${volumes[$2 % 2]}"
}
case_identity() {
    new twin
    mkdir "$dir/nas"
    expect 0 "" a backup run twin --to "$dir/nas"
    expect 0 "" a delete twin --all --yes
    at_once 3 bring_back
    is $passed 1 "guests with one UUID ($(<"$dir/parallel.log"))"
    local folders=("$dir"/a/*/vms/twin?)
    mv "${folders[0]}"/{guest.conf,.guest.conf.moved} # as during the switch of a move
    ! a undelete twin &>"$dir/undelete.log" || fail "two guests have one UUID"
    grep -q "same UUID" "$dir/undelete.log" || fail "$(<"$dir/undelete.log")"
    mv "${folders[0]}"/{.guest.conf.moved,guest.conf}
}

# Host c does not mount "cold".
case_identity_on_unseen_volume() {
    local restorer restore=(restore far --from "$dir/far" --keep-identity)
    new far
    mkdir "$dir/far"
    dd if=/dev/urandom of="$dir/a/here/vms/far/disk0.img" bs=1M count=8 conv=fsync status=none
    expect 0 "" a backup run far --to "$dir/far"
    expect 0 "" a delete far --all --yes
    c "${restore[@]}" --as far1 --volume here --bwlimit 1M &
    restorer=$!
    passed=0
    ! b "${restore[@]}" --as far2 --volume cold || passed=1
    ! wait $restorer || passed=$((passed + 1))
    is $passed 1 "guests with one UUID"
}

grow_or_stop() {
    if (($2)); then "$1" stop busy; else "$1" disk grow busy 0 +4096 || (($? != 4)); fi
}
case_stop() {
    new busy
    for _ in {1..8}; do
        expect 0 "" a start busy
        all_pass 2 grow_or_stop
    done
}

# Last, as it ends a host.
case_z_dead_holder() {
    local setter
    new held
    new other
    hold held
    a set held memory=64M &
    setter=$!
    expect 0 "" a set other memory=64M
    reports $((32 << 20)) .memory_bytes a show held
    kill_daemons c here
    wait $setter || fail "the lock of a dead host blocks"
    is "$(value held memory)" 64M memory
    kill_hard holder
}

run_cases
