#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# ./setup check --xen: two emulated Xen hosts mount one volume.  A guest that Botella host h1 has
# exported writes numbered records there, through migrations, their failures, and power failures.
# shellcheck disable=SC2317 # functions that are called by name
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/../lab/common.sh"
# shellcheck source=tests/xen/dom0.sh
. "$srcdir/tests/xen/dom0.sh"
test_requires

config=$VOLUME/web.cfg disk=$VOLUME/web-disk0.img

test_logs() {
    local file
    for file in "$LAB_DIR"/x?.*.log; do
        echo "--- $file"
        grep -av '^record ' "$file" | tail -n 40 || :
    done
}

last_of_all() { records "$LAB_DIR"/x?.console.log | awk '$1 > n { n = $1 } END { print n + 0 }'; }
slowly() { "$@" || { sleep 1 && false; }; }
has_no_domain() { at "$1" '! ls -d /sys/block/loop*/loop && ! xl list | grep web' >/dev/null; }
# Otherwise Xen traps each read of the emulated time stamp counter.
start() { at "$1" "xl create $config 'tsc_mode=\"native\"'"; }
# migrate FROM TO [LOST-MESSAGE]
migrate() { at "$1" "xl migrate -s '' web 'exec transport.sh $(dom0_address "$2") ${3-}'"; }
writes_on() { until_true 240 "records on $1" slowly passed "$1" $(($(last_of_all) + 5)); }

# continues_on HOST OTHER: without a reboot.
continues_on() {
    writes_on "$1"
    [[ $(boot_id "$1") == "$boot" ]] || test_fail "the guest has rebooted"
    until_true 60 "the clean-up on $2" slowly has_no_domain "$2"
}

boots_on() {
    until_true 120 "a start on $1" start "$1"
    writes_on "$1"
    boot=$(boot_id "$1")
}

dom0_mount() {
    until_true 300 "the boot of $1" dom0_is_up "$1"
    # With hostid=, the mount does not poll for lock requests, which would use up an emulated CPU.
    local id=0000000${1#x}-0000-4000-8000-000000000000
    array_admit "iqn.2026-11.org.botella:$id"{,:beat}
    at "$1" "mount.botella $(array_source) $VOLUME -o zone=intranet,host=$1,hostid=$id"
}

export_guests() {
    lab up --hosts 1 --array uml --profile safe
    on h1 60 mkfs.botella -q --label fast --zone intranet "$(array_source)"
    mount_volume h1
    until_true 60 "the volume on h1" volume_seen h1
    on h1 60 botella create web memory=160M boot.kernel=vmlinux boot.initrd=domU.cpio --disk 64M \
        "boot.append=$kernel_options guest.disk=/dev/xvda guest.pause_ms=500"
    on h1 60 botella export web "$config"
    on h1 60 sed -i "s,$VOLUME/vms/web,," "$config" # each dom0 has the boot files
    on h1 60 botella create windows memory=1G os=windows-2019 nic.0.network=br0 --disk 1M
    on h1 60 botella export windows "$VOLUME/windows.cfg"
}

boot_hosts() {
    dom0_build
    dom0_on x1
    dom0_on x2
    dom0_mount x1
    dom0_mount x2
    at x1 "xl -N create $VOLUME/windows.cfg | grep '\"type\": \"hvm\"'"
}

start_and_snapshot() {
    boots_on x1
    refused 1 "in use on host x1" start x2
    before_snapshot=$(last_of_all)
    at x1 "botella snapshot create $disk monday"
    continues_on x1 x2
    after_snapshot=$(last_of_all)
}

migrate_live() {
    migrate x1 x2
    continues_on x2 x1
    refused 1 "in use on host x2" start x1
}

# xl leaves the target behind if the connection is reset before it has sent its report.
fail_before_the_handover() {
    refused 1 "resuming at sender" migrate x2 x1 ready
    writes_on x2
    at x1 'xl destroy web--incoming' || : # as the guide says
    continues_on x2 x1
}

# interrupt_migration FROM TO: xl leaves both domains, and has unpaused the target.
interrupt_migration() {
    refused 1 "failed during final handshake" migrate "$1" "$2" report
    at "$2" 'xl list web | grep -e --p' || test_fail "the target runs without the lock"
}

fail_in_the_final_handshake() {
    interrupt_migration x2 x1
    at x2 'xl destroy web--migratedaway'
    continues_on x1 x2
}

kill_the_host() {
    dom0_off x1
    boots_on x2
}

kill_the_source_of_a_migration() {
    dom0_on x1
    dom0_mount x1
    interrupt_migration x2 x1
    dom0_off x2
    until_true 120 "the end of the target" slowly has_no_domain x1
    boots_on x1
}

stored() { on h1 60 cat "$1" | stored_records; }

check_the_records() {
    local count printed lost
    at x1 "xl destroy web && umount $VOLUME"
    count=$(stored "$VOLUME/.snapshots/monday/${disk##*/}" | wc -l)
    ((count > before_snapshot && count <= after_snapshot)) ||
        test_fail "the snapshot has $count records, not $before_snapshot to $after_snapshot"
    printed=$(records "$LAB_DIR"/x?.console.log | sort)
    lost=$(stored "$disk" | sort | comm -13 - <(echo "$printed"))
    [[ -z $lost ]] || test_fail "lost, or acknowledged twice: $lost"
    test_say "$(wc -l <<<"$printed") acknowledged records are on the disk"
    on h1 60 umount "$VOLUME"
    until_true 60 "a clean fsck.botella" slowly on h1 60 fsck.botella "$(array_source)"
}

trap test_ended EXIT
trap 'exit 1' INT TERM
xen_fetch
for step in export_guests boot_hosts start_and_snapshot migrate_live fail_before_the_handover \
    fail_in_the_final_handshake kill_the_host kill_the_source_of_a_migration check_the_records; do
    test_say "${step//_/ }"
    $step
done
