# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # the files of the rig share variables
# Looks at the relays of a migration, and into a guest that has no operating system.

with_other_qemu() {
    # shellcheck disable=SC2016 # the inner shell expands it
    exec unshare --mount --propagation slave sh -c \
        'mount -t overlay -o "lowerdir=$0/usr:/usr" usr /usr && exec "$@"' "$QEMU_ROOT" "$@"
}
if [[ -n ${QEMU_ROOT:-} ]]; then
    mount --make-rshared /
    launcher_of=([a]=with_other_qemu [b]=with_other_qemu)
fi

relay_of() { pgrep -P "${running[$1]}" -x botella-relay; }
has_no_relay() { ! pgrep -x botella-relay; }
is_connected_relay() {
    local pid
    pid=$(relay_of "$1") && ss -Htnp state established | grep "pid=$pid,"
}

# probed_guest HOST GUEST [KEY=VALUE...]: defines one whose QEMU keeps calling a second monitor.
probed_guest() {
    stopped_guest "$@" boot.order=disk --disk 4M \
        "qemu.args=-chardev socket,id=p,path=$dir/monitor,reconnect=1 -mon chardev=p"
}
take_call() { timeout 600 socat -t 0.5 - "UNIX-LISTEN:$dir/monitor,mode=666,shut-none"; }

# probe COMMAND...: for that monitor.
probe() { printf '%s\n' "$@" | take_call | tr -d '\r' | grep -av '(qemu)' || :; }

# full_guest HOST GUEST MIB: runs one with random memory, as QEMU skips pages of zeros.  The
# firmware uses the first and the last MiB.
full_guest() {
    local pid from to
    running_guest "$1" "$2" "memory=$3M" boot.order=disk disk.0.backend=file
    pid=$(qemu_of "$1" "$2")
    while IFS='- ' read -r from to _; do
        (((0x$to - 0x$from + 8192) >> 20 == $3)) || continue
        dd if=/dev/urandom of="/proc/$pid/mem" bs=1M count=$(($3 - 2)) conv=notrunc \
            seek=$((0x$from + (1 << 20))) iflag=fullblock oflag=seek_bytes status=none
        return
    done < <(grep ' rw-' "/proc/$pid/maps")
    fail "the guest's memory was not found"
}
