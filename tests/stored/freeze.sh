#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# freeze.sh VERSION BUILD: lets the build of a release store everything that it can, and packs that
# into VERSION.tar.xz beside this script, for test-releases.sh.  Run it once per release, as root.
# The keys and passwords in the archive are made here, and protect nothing.
[[ -x ${2:-}/cli/botella ]] || { echo "usage: freeze.sh VERSION BUILD" >&2 && exit 2; }
version=$1
export builddir=$2
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/stored/common.sh"
need setfattr
[[ -d $builddir/daemon ]] || install -D "$builddir"/{cli,daemon}/botellad # 0.1.0 has it there

# Nothing of this machine goes into the archive.
hostname stored
echo 00000000000000000000000000000001 >/run/machine-id
[[ ! -e /etc/machine-id ]] || mount --bind /run/machine-id /etc/machine-id

# Saved memory includes the firmware, which is not ours to distribute.  These only halt.
blank_firmware() {
    local file
    for file in /usr/share/seabios/*.bin /usr/share/qemu/*.bin; do
        [[ ! -L $file ]] || continue
        head -c "$(stat -c %s "$file")" /dev/zero | tr '\0' '\364' >"/run/${file##*/}"
        mount --bind "/run/${file##*/}" "$file"
    done
}

# fill FILE FIRST COUNT WORD: so many blocks of 4 KiB.  All differ, and they compress well.
fill() {
    seq -f "%4088.0f$(printf %7s "$4")" "$2" $(($2 + $3 - 1)) |
        dd of="$1" bs=4k seek="$2" iflag=fullblock conv=notrunc,fsync status=none
}

# remember HOST ARGUMENT...: the release's answer.
remember() {
    expect 0 "" on "$@" --json
    jq -c --arg command "$*" '{$command, answer: .}' last.out >>expected/answers
}

# attach HOST LABEL
attach() {
    mount_lun "$@"
    wait_until holds "any(.label == \"$2\")" on "$1" volume ls
}

store_guests() {
    local disk=a/fast/vms/kept/disk0.img
    stopped_guest a kept description='café #1' serial=yes shutdown.timeout=1s --disk 4M \
        --volume fast
    fill $disk 1 300 first
    # mov si,text; mov dx,0x3f8; mov cx,7; rep outsb; cli; hlt
    printf '%b%490s\x55\xaa' '\xbe\x0d\x7c\xba\xf8\x03\xb9\x07\x00\xf3\x6e\xfa\xf4login:\n' '' |
        dd of=$disk conv=notrunc,fsync status=none
    check a start kept
    check a stop kept
    check a snapshot create kept first
    fill $disk 17 1 second
    fill $disk 250 100 second
    check a snapshot create kept second
    fill $disk 18 1 third
    check a clone kept copy
    fill a/fast/vms/copy/disk0.img 40 3 copy
}

store_plain_files() {
    mkdir -p "$1/files/many"
    touch "$1"/files/many/{1..40}
    fill "$1/files/sparse" 1500 2 sparse
    ln -s sparse "$1/files/link"
    chown 1234:5678 "$1/files/sparse"
    setfattr -n user.note -v kept "$1/files/sparse"
    sync "$1"/files/{,sparse,many}
}

store_settings() {
    stopped_guest a rival apart=kept --volume fast
    check a grant add staff owner --guest kept
    check a network add office --zone here --bridge br0 --vlan 10
    get .token a token create metrics --role viewer >expected/token
    write_hook hook <<END
echo "\$BOTELLA_ALARM_STATE \$BOTELLA_ALARM_ID \$BOTELLA_ALARM_TEXT" >>$dir/sent
END
    check a alarm set delay=1s hosts=a "hook=$dir/hook"
    check b host maintenance b on
    wait_until grep 'raised .*maintenance' sent
}

store_backups() {
    mkdir nas vault
    check a job create nightly schedule=manual guests=kept keep=5 "to=$dir/nas"
    check a job run nightly
    sha256sum <a/fast/vms/kept/disk0.img >expected/older-point
    fill a/fast/vms/kept/disk0.img 500 3 fourth
    check a job run nightly
    check a backup run copy --to "$dir/vault" --key-file "$(secret_file key a-long-passphrase)"
}

store_bin_and_memory() {
    check a clone kept binned
    check a delete binned --yes
    stopped_guest a sleeper --volume fast
    blank_firmware
    check a start sleeper
    check a snapshot create sleeper awake --memory --description "with notes"
    check a suspend sleeper
}

store_replica() {
    cluster west c --zone here --profile fast
    volume far --size 1G
    attach c far
    c site invite east --volume far 2>/dev/null | a site pair west >/dev/null
    wait_until holds '.sites[0].state == "connected"' a site ls
    wait_until a site protect west kept --rpo 24h
    wait_until a site sync west kept
}

store_secrets() {
    source "$srcdir/tests/access/provider.sh"
    check a target add vault "$dir/vault" --key-file "$dir/key"
    start_provider --domain example.org
    check a grant add user:ann operator --cluster
    enrolled ann
    check a otp require on
    echo "${recovery[0]}" >expected/recovery-code
    kill_hard provider
}

store_moves_from_vsphere() {
    vmware_guest warm 1
    vmware_guest moved 2
    start_vsphere vcenter
    expect 0 "" move --guest warm --warm --network br0 --volume fast
    expect 0 "" move --guest moved --cutover --network br0 --volume fast shutdown.timeout=1s
    check a stop moved
    kill_hard vsphere
}

store_stopped_upgrade() {
    publish botella 1 version
    prepare_apt c
    install_on c botella_1
    postinst=false publish botella 2 version
    expect 1 "" c cluster upgrade --defer
    remember c cluster upgrade --resume --dry-run
}

# botellad dies when the guest has arrived on the other volume, and the original is still there.
store_unfinished_move() {
    stopped_guest a mover --volume fast
    fill a/fast/vms/mover/disk0.img 0 50 mover
    ! since 0.3.0 || check a snapshot create mover before
    sha256sum <a/fast/vms/mover/disk0.img >expected/mover
    echo move.committed >a/run/botella/debug-stop
    a move mover slow &>move.log &
    running[move]=$!
    wait_until is_halted a
    kill_hard move
}

remember_answers() {
    remember a host ls
    remember a show kept
    remember a snapshot ls kept
    remember a events --limit 500
    since 0.2.0 || return 0
    remember a backup ls --from "$dir/nas"
    remember a job log nightly
    remember a job show nightly
    remember a grant ls
    remember a token ls
    remember a network ls
    remember a alarm show
    remember a history audit
    remember a history events --guest kept
    remember a history tasks
    since 0.3.0 || return 0
    remember a bin ls
    remember a show sleeper
    remember a snapshot ls sleeper
    remember c site replicas east
    since 0.4.0 || return 0
    remember a target ls
    remember a sso show
    remember a otp show
    since 0.5.0 || return 0
    remember a credentials ls
    remember a zone uplink here
    since 0.6.0 || return 0
    remember a drill report
}

mkdir expected
# Release 0.1.0 does not read BOTELLA_ACCEL, and would take KVM where that works.
[[ ! -e /dev/kvm ]] || mount --bind /dev/null /dev/kvm
add_bridges br0
! since 0.6.0 || { source "$srcdir/tests/migration/packages.sh" && supervised=; }
cluster east a b --zone here --profile fast
volume fast --size 1G
if since 0.4.0; then volume slow --size 1G --lockop intent; else volume slow --size 1G; fi
# In 0.2.0, a volume gets this feature only on request.
[[ $version != 0.2.0 ]] || "$builddir/fsck.botella" -p --enable partial-cow fast.lun
attach a fast
attach a slow

store_guests
store_plain_files a/fast
if since 0.2.0; then
    store_settings
    store_backups
fi
! since 0.6.0 || check a backup verify kept --from "$dir/nas" --boot --expect login:
if since 0.3.0; then
    store_bin_and_memory
    store_replica
fi
! since 0.4.0 || store_secrets
if since 0.5.0; then
    check a credentials set mail --credentials "$(secret_file login "user = mail")"
    check a zone uplink here stay
    store_moves_from_vsphere
fi
! since 0.6.0 || store_stopped_upgrade
remember_answers
! since 0.2.0 || store_unfinished_move

kill_hard a
stop_daemon b
if since 0.3.0; then
    stop_daemon c
    contents c/far >expected/far
    unmount_volume c far
fi
contents a/fast >expected/fast
unmount_volume a fast
# This volume is left with a journal that needs a replay.
store_plain_files a/slow
contents a/slow >expected/slow
power_off a

date +%s >expected/time
for lun in *.lun; do fallocate --dig-holes "$lun"; done
shopt -s nullglob
tar --create --sparse --numeric-owner --sort=name --ignore-failed-read --warning=no-failed-read \
    expected ./*.lun nas vault key hook sent ./?/etc/botella ./?/var/lib/botella |
    xz -9e >"$srcdir/tests/stored/$version.tar.xz"
