#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A guest that checks its own memory gets random changes of its hardware and run state.  Each is
# followed by a migration, which may be disturbed, a suspension, a memory snapshot or a failover.
#
#   SEED=N        default: 1
#   MINUTES=N     default: every kind of trip once
#   QEMU_ROOT=DIR the hosts use the QEMU of that Debian tree
# shellcheck disable=SC2317 # functions that are called by name
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/migration/common.sh"
need as objcopy

RANDOM=${SEED:-1}
changes=(nothing add_disk remove_disk add_nic remove_nic add_memory add_cpu limit pause reset)
trips=(migrate migrate_twice reset_in_copy kill_relay kill_destination freeze_destination
    freeze_source suspend snapshot failover)
here=a there=b is_paused='' boots=0

pick() { local all=("$@"); picked=${all[RANDOM % $#]}; }
swap() { local was=$here; here=$there there=$was; }
printed() { cat "$dir"/?/var/lib/botella/log/g.console.log | tr -cd "$1" | wc -c; }
has_printed() { (($(printed "$1") >= $2)); }
will_boot() { boots=$((boots + 1)); }

# --- changes; the guest releases a removed device only at its next reset --------------------------

# device_number disks|nics: of a random one that was added; empty if there is none.
device_number() {
    # shellcheck disable=SC2046 # a list of numbers
    pick $(sed -n "s/^${1%s}\.\([1-9][0-9]*\)\.\(file\|network\) .*/\1/p" "$definition") ''
}
count_of() { get ".$1 | length" a show g; }

change_nothing() { :; }
change_add_disk() {
    pick scsi virtio-blk
    (($(count_of disks) > 4)) || check a disk add g 4M --bus "$picked"
}
change_remove_disk() {
    device_number disks
    [[ -z $picked ]] || check a disk remove g "$picked" --timeout 1
}
change_add_nic() { (($(count_of nics) > 3)) || check a nic add g br0; }
change_remove_nic() {
    device_number nics
    [[ -z $picked ]] || check a nic remove g "$picked" --timeout 1
}
change_add_memory() {
    local mib
    mib=$(get '.memory_bytes / 1048576' a show g)
    ((mib > 256)) || check a resize g --memory $((mib + 128))M
}
change_add_cpu() { check a resize g --cpus 2; }
change_limit() { check a set g cpu.weight=$((RANDOM % 200 + 1)) nic.0.limit=$((RANDOM % 9))M; }
change_pause() { check a pause g && is_paused=yes; }
change_reset() { check a reset g && will_boot && wait_until has_printed B $boots; }

# --- trips ----------------------------------------------------------------------------------------

trip_migrate() { check a migrate g $there && swap; }
trip_migrate_twice() { trip_migrate && trip_migrate; }

# Begins a migration that cannot end before finish_copy.
begin_copy() {
    check a set g migrate.bandwidth=256K
    a migrate g $there >"$dir/copy.out" 2>&1 &
    copy=$!
    wait_until relay_of $here
    wait_until is_connected_relay $there
    sleep "0.$((RANDOM % 10))"
}
finish_copy() {
    check a set g migrate.bandwidth=0
    wait "$copy"
}
copy_succeeds() {
    finish_copy || fail "the migration has failed: $(tail -n 1 "$dir/copy.out")"
    swap
}
copy_fails() {
    ! finish_copy || fail "the migration has survived"
    check grep 'runs here as before\|stays paused' "$dir/copy.out"
}

# QEMU drops what it has not read when the caller hangs up.
has_answered() { (($(grep -ao '(qemu)' monitor.out | wc -l) >= 2)); }

# The verb `reset` is refused during a migration, so this is the guest's own.
trip_reset_in_copy() {
    rm -f go monitor.out
    { wait_until test -e go && echo system_reset && wait_until has_answered; } |
        take_call >monitor.out &
    local call=$!
    wait_until grep monitor monitor.out
    begin_copy
    touch go
    wait $call
    will_boot
    copy_succeeds
}
trip_kill_relay() {
    begin_copy
    pick a b
    kill -9 "$(relay_of "$picked")"
    copy_fails
}
trip_kill_destination() {
    begin_copy
    kill -9 "$(qemu_of $there g)"
    copy_fails
}
freeze() {
    begin_copy
    pick "$(relay_of "$1")" "$(qemu_of "$1" g)"
    kill -STOP "$picked"
    sleep $((RANDOM % 3 + 1))
    kill -CONT "$picked"
    copy_succeeds
}
trip_freeze_destination() { freeze $there; }
trip_freeze_source() { freeze $here; }

# QEMU cannot save a guest that has been paused since it arrived.
run_again() {
    [[ -z $is_paused ]] || check a resume g
    is_paused=
}
# despite_removals ARGUMENT...: a removed device that the guest still has needs a new start.
despite_removals() {
    a "$@" >"$dir/saved.out" 2>&1 && return
    check grep '\(disk\|nic\)[.][0-9]* in guest.conf differs.*stop and start it' "$dir/saved.out"
    check a stop g
    check a start g --on $here
    will_boot
    wait_until has_printed B $boots
    check a "$@"
}
trip_suspend() {
    run_again
    despite_removals suspend g
    check a resume g --on $there
    swap
}
trip_snapshot() {
    run_again
    despite_removals snapshot create g s --memory
    check a snapshot delete g s
}
trip_failover() {
    run_again
    power_off $here
    wait_until runs_on $there g
    power_on $here v
    shares v a b
    check on $there host release $here
    will_boot
    swap
}

# --- the check ------------------------------------------------------------------------------------

verify() {
    wait_until state_is a g "$([[ -n $is_paused ]] && echo paused || echo running)" $here
    wait_until test ! -e "$dir/$there/run/botella/guests/g/state.json"
    wait_until has_no_relay
    run_again
    wait_until has_printed B $boots
    wait_until has_printed . $(($(printed .) + 3))
    is "$(printed B)" $boots "boots"
    is "$(printed '!')" 0 "pages with wrong contents"
}

round() {
    pick "${changes[@]}"
    echo "# $picked, $1"
    "change_$picked"
    "trip_$1"
    verify
}

add_bridges br0
cluster lab a b --zone z --profile fast
volume v a b
definition=$dir/a/v/vms/g/guest.conf
probed_guest a g memory=128M memory.max=1G cpu.max=2 hotplug=yes nic.0.network=br0 \
    disk.0.backend=vhost-user failover.limit=100
as --32 -o pattern.o "$srcdir/tests/migration/pattern.s"
objcopy -O binary -j .text pattern.o pattern
dd if=pattern of="$dir/a/v/vms/g/$(get '.disks[0].file' a show g)" conv=notrunc,fsync status=none
check a start g --on a
settle_locks
will_boot
verify

for trip in "${trips[@]}"; do round "$trip"; done

echo "# QEMU before 9.0 could miss emulated writes to added memory, so the CPUs stand still"
change_add_memory
begin_copy
passes=$(printed .)
sleep 2
if [[ -z ${QEMU_ROOT:-} && $(qemu-system-x86_64 --version) == *' version '[78].* ]]; then
    is "$(printed .)" "$passes" "passes during the copy"
fi
copy_succeeds
verify
trip_snapshot
verify

while ((SECONDS < ${MINUTES:-0} * 60)); do
    pick "${trips[@]}"
    round "$picked"
done
