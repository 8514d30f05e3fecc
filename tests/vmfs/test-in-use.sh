#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A rollback is refused while any host uses the file. ONLY=PATTERN selects cases.
# shellcheck disable=SC2317,SC2120 # try calls the functions
for program in qemu-io socat getfattr; do
    command -v "$program" >/dev/null || { echo "SKIP: no $program"; exit 77; }
done

disk=vms/g/disk1.img

# call HOST VERB ARGUMENTS: leaves the answer in $reply.
call() {
    coproc CALL { socat - "UNIX:$work/run/$1.sock" 8>&-; }
    local pid=$!
    echo "{\"id\":1,\"call\":\"$2\",\"args\":{$3}}" >&"${CALL[1]}"
    read -r -t 60 reply <&"${CALL[0]}"
    kill "$pid"
    wait "$pid" || true
    echo "$reply"
    [[ $reply == *'"result"'* ]]
}

# Guest g has three disks that say "new", and a snapshot in which they say "old".
prepare() {
    trap 'jobs -p | xargs -r kill -9 2>/dev/null || true' EXIT
    up a "$@"
    up b "$@"
    mkdir -p "$work/a/vms/g"
    echo old | tee "$work"/a/vms/g/disk{0,1,2}.img
    call a snapshot.create '"guest":"g","snapshot":"s"'
    echo new | tee "$work"/a/vms/g/disk{0,1,2}.img
    truncate -s 1M "$work/a/$disk"
}

tie_disks() {
    local disks='"disks":["disk0.img","disk1.img","disk2.img"]'
    call a guest.prepare '"name":"g","uuid":"00000001-0000-4000-8000-000000000000",'"$disks"
}

says() { [[ $(head -c 3 "$work/a/${2:-$disk}") == "$1" ]]; }
roll_back() { call "${1:-a}" snapshot.rollback "\"path\":\"$disk\",\"snapshot\":\"s\""; }
user() { getfattr --absolute-names --only-values -n trusted.botella.used-by "$work/a/$disk"; }

# refused [HOST]: because host b uses the disk.
refused() {
    fails roll_back "$@"
    [[ $reply == *'disk1.img is in use on host b'* ]]
    says new
}

allowed() {
    roll_back
    says old
}

# qemu_io_on_another_host LOCKING
qemu_io_on_another_host() {
    prepare
    rm -f "$work/commands"
    mkfifo "$work/commands"
    qemu-io --image-opts "driver=file,filename=$work/b/$disk,locking=$1" \
        <"$work/commands" >"$work/held-$1" &
    local holder=$!
    exec 8>"$work/commands"
    echo 'write -f -P 7 64k 64k' >&8
    wait_for grep -qs wrote "$work/held-$1"
    refused
    qemu-io -f raw -r -U -c 'read -P 7 64k 64k' "$work/a/$disk"
    exec 8>&-
    wait "$holder"
    allowed
}

an_idle_descriptor_across_a_restart_of_the_daemon() {
    prepare local-locks
    exec 8<>"$work/b/$disk"
    kill -9 "$(daemon b)"
    local before
    before=$(stat -c '%y %z' "$work/b/$disk")
    refused
    [[ $(user) == b ]]
    [[ $(stat -c '%y %z' "$work/b/$disk") == "$before" ]]
    exec 8>&-
    before=$(user)
    [[ -z $before ]]
    allowed
}

no_disk_of_a_guest_changes_if_one_is_open() {
    prepare
    tie_disks
    local open n
    for open in b/vms/g/disk1.img a/vms/g/disk{0,2}.img; do
        exec 8<>"$work/$open"
        fails call a snapshot.rollback '"guest":"g","snapshot":"s"'
        [[ $reply == *"${open##*/} is in use on host ${open%%/*}"* ]]
        for n in 0 1 2; do says new "vms/g/disk$n.img"; done
        exec 8>&-
    done
    call a snapshot.rollback '"guest":"g","snapshot":"s"'
    for n in 0 1 2; do says old "vms/g/disk$n.img"; done
}

a_descriptor_that_outlives_the_guest() {
    prepare
    tie_disks
    call b guest.take '"name":"g"'
    exec 8<>"$work/b/$disk"
    call b guest.release '"name":"g"'
    refused
    tie_disks
    call a guest.take '"name":"g"'
    exec 8>&- # b cannot get the lock to record this
    [[ $(user) == b ]]
    call a guest.release '"name":"g"'
    wait_for roll_back
}

# Device-mapper disks are built on one.
a_loop_device_and_the_command() {
    prepare
    local loop command=("$builddir/cli/botella" rollback "$work/a/$disk" s --yes --root "$work")
    mkdir -p "$work/run/botella"
    ln -f "$work/run/a.sock" "$work/run/botella/volume-test.sock"
    if [[ -c /dev/loop-control ]]; then
        loop=$(losetup --find --show "$work/b/$disk")
        exec 8<"$loop"
        losetup --detach "$loop" # takes effect at the last close
    else
        exec 8<>"$work/b/$disk"
    fi
    fails "${command[@]}" 2>"$work/error"
    grep -F "$work/a/$disk is in use on host b" "$work/error" || fails cat "$work/error"
    says new
    exec 8<&-
    "${command[@]}"
    says old
}

is_connected() { call b disk.list '' && [[ $reply == *'"connected":true'* ]]; }

# a_vhost_user_client file|path
a_vhost_user_client() {
    prepare
    local name=$disk from=a
    if [[ $1 == file ]]; then
        name=${disk##*/} from=b
        tie_disks
        call b guest.take '"name":"g"'
    fi
    call b disk.serve "\"guest\":\"g\",\"$1\":\"$name\",\"socket\":\"$work/vhost\",\"user\":0"
    socat -u "UNIX:$work/vhost" /dev/null &
    local client=$!
    wait_for is_connected
    refused "$from"
    [[ $(user) == b ]]
    kill "$client"
    [[ $1 == path ]] || call b guest.release '"name":"g"'
    allowed
}

# a_writer_whose_host_has_died [and_returned]
a_writer_whose_host_has_died() {
    prepare
    exec 8<>"$work/b/$disk"
    refused
    kill_host b
    exec 8>&- || true
    umount -icl "$work/b"
    (($# == 0)) || wait_for up b
    wait_for roll_back
    says old
}

# Whichever comes first, what was written through an open descriptor can be read through it.
opens_race_with_rollbacks() {
    prepare
    (while [[ ! -e $work/stop ]]; do roll_back || true; done) &
    local roller=$! round
    for round in {100..107}; do
        wait_for eval "exec 8<>'$work/b/$disk'"
        echo "$round" >&8
        sleep "0.$((round % 8))"
        [[ $(perl -e 'sysseek STDIN, 0, 0; sysread STDIN, $_, 3; print' <&8) == "$round" ]]
        exec 8>&-
        sleep "0.$((round % 5))"
    done
    touch "$work/stop"
    wait "$roller"
    allowed
}

all_tests() {
    local each
    for each in 'qemu_io_on_another_host '{on,off} \
        an_idle_descriptor_across_a_restart_of_the_daemon \
        no_disk_of_a_guest_changes_if_one_is_open a_descriptor_that_outlives_the_guest \
        'a_vhost_user_client '{file,path} a_writer_whose_host_has_died{,' and_returned'} \
        a_loop_device_and_the_command opens_race_with_rollbacks; do
        # shellcheck disable=SC2086 # a function and its argument
        [[ ! $each =~ ${ONLY:-.} ]] || try $each
    done
}

# shellcheck source=tests/vmfs/mounts.sh
source "$(dirname "$0")/mounts.sh"
