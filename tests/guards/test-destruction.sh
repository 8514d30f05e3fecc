#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Commands that would destroy data refuse without their proof (S8 in docs/design.md).
# Each case has a guest $g of its own, whose disk says "old".
source "$(dirname "$0")/../rig/rig.sh"
need socat
init_host lab a --profile fast
start_daemon a env "BAD_DISK=$dir/a" "LD_PRELOAD=$builddir/tests/daemon/bad-disk.so"
volume one a --size 1G
volume two a --size 256M

write() { printf %s "$2" | dd of="$1" conv=notrunc,fsync status=none; }
says() { is "$(head -c 3 "$1")" "$2" "$1"; }

before_case() {
    g=$1 folder=a/one/vms/$1 disk=a/one/vms/$1/disk0.img
    stopped_guest a "$g" --volume one
    write "$disk" old
}

# retire_refuses WORDS [OPTION...]
retire_refuses() { expect 3 "$1" a volume retire two --yes "${@:2}"; }

case_retire() {
    echo text >a/two/notes.iso
    retire_refuses "other files (notes.iso)"
    check a set "$g" "cdrom.0.file=$dir/a/two/notes.iso"
    retire_refuses "guest $g uses" --keep-files
    check a cdrom eject "$g"
    rm a/two/notes.iso

    check a target add nas "$dir/a/two/backups"
    retire_refuses "target nas uses it"
    check a target rm nas

    stopped_guest a tenant --volume two
    retire_refuses "it holds guest tenant" --keep-files
    check a delete tenant --yes
    retire_refuses "recycle bin"
    check a bin purge --all --yes
}

is_down() { ! has_channel a "$1"; }

case_retire_hosts() {
    mkdir stranger stranger-run
    spawn stranger x "$builddir/mount.botella" "$dir/two.lun" "$dir/stranger" -F \
        -o "host=x,hostid=00000000-0000-4000-8000-00000000000b,run-dir=$dir/stranger-run"
    wait_until mountpoint stranger
    wait_until grep "host x .*has mounted" a.log
    retire_refuses "host x has slot"
    wait_until umount stranger
    wait_until a volume retire two --dry-run

    add_host b
    wait_until a volume retire two --dry-run
    stop_daemon b
    wait_until is_down b
    retire_refuses "host b does not respond"
    wait_until a host remove b --yes
}

case_create() {
    truncate -s 512M data.lun raw.lun
    printf x | dd of=data.lun bs=1 seek=$((301 << 20 | 100000)) conv=notrunc status=none
    expect 3 "unknown format at 301 MiB" a volume create new "$dir/data.lun" --no-probe

    volume former
    expect 3 "Botella volume former" a volume create new "$dir/former.lun" --quick --dry-run

    echo "disk.1.lun = $dir/raw.lun" >>"$folder/guest.conf"
    expect 3 "uses the LUN" a volume create new "$dir/raw.lun" --no-probe
    sed -i /^disk.1.lun/d "$folder/guest.conf"
}

case_flush() {
    touch a/fail-images
    expect 1 "Input/output error" a disk move "$g" 0 two
    rm a/fail-images
    says "$disk" old
}

case_rollback() {
    check a disk add "$g" 1M
    for name in invalid partial; do check a snapshot create "$g" $name; done
    write "$disk" new

    sed -i s/memory/memroy/ "$folder/.snapshot-invalid.json"
    ! a rollback "$g" invalid --yes || fail "the snapshot's definition was not checked"
    says "$disk" new

    check a snapshot delete "$dir/$folder/disk1.img" partial
    expect 3 "disk1.img is missing" a rollback "$g" partial --yes
    says "$disk" new
}

# The first disk must not change if the second one, on another volume, cannot follow.
case_rollback_far() {
    local far
    far=$(get .path a disk add "$g" 32M --on two)
    scribble "$far" 0 $((32 << 10))
    check a snapshot create "$g" first
    write "$disk" new
    expect 3 "in use on host a" a rollback "$g" first --yes 7<>"$far"

    fallocate --punch-hole -l 32M "$far"
    check a snapshot create "$g" second
    expect 1 "No space" fallocate -l 1G a/two/filler
    expect 1 "MiB on volume two" a rollback "$g" first --dry-run
    expect 1 "MiB on volume two" a rollback "$g" first --yes
    says "$disk" new
    rm a/two/filler
}

case_job() {
    check a snapshot create "$g" mine
    check a job create j snapshot=disks schedule=manual "guests=$g" keep=2

    # A job makes this call if a user has taken the snapshot over since it was listed.
    jq -nc --arg guest "$g" --arg auth "$(get .token a token create t --role administrator)" \
        '{id: 1, call: "snapshot.delete", args: {$guest, $auth, snapshot: "mine", job: "j"}}' |
        socat -t 120 - UNIX-CONNECT:a/run/botella/users.sock >last.out
    check grep "does not belong to job j" last.out

    for _ in 1 2; do
        check a job run j
        sleep 1 # names have whole seconds
    done
    check a job set j keep=1
    echo "disk.1.lun = /dev/absent" >>"$folder/guest.conf"
    expect 1 "disk.1" a job run j
    assert 'length == 3' a snapshot ls "$g"
}

run_cases retire retire_hosts create flush rollback rollback_far job
