# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # tests/cli/common.sh sets dir and builddir
# Hosts "a" and "b" without the lab.  They share the file-backed volumes "one" and "two", which each
# mounts in a place of its own, and the bridges br0 and br1.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
set -euo pipefail
srcdir=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=/dev/null
source "$srcdir/tests/cli/mounts.sh"
need jq ip qemu-system-x86_64
[[ -c /dev/net/tun ]] || skip "no /dev/net/tun"
own_network
declare -A running address=([a]=127.0.0.1 [b]=127.0.0.2)

on() { "$builddir/cli/botella" "${@:2}" --root "$dir/$1"; }
a() { on a "$@"; }
b() { on b "$@"; }
is() { [[ $1 == "$2" ]] || fail "line ${BASH_LINENO[0]}: expected <$1>, got <$2>"; }
# field FILTER: of the guest "web".
field() { on "${asked:-a}" show web --json | jq -cr "$1"; }
has_field() { [[ $(field "$1") == "$2" ]]; }
# applies HOW COMMAND...
applies() {
    expect 0 "" "${@:2}" --json
    is "$1" "$(jq -r .applied "$dir/last.out")"
}

# The processes of a host that this test has started, or that those have.
pids_of() {
    local file
    for file in "$dir/$1"/run/botella/guests/*/state.json; do
        [[ ! -e $file ]] || jq 'select(.pid > 0) | .pid' "$file"
    done
    cat "$dir/$1".pids 2>/dev/null || :
}
kill_host() {
    local pids volume
    [[ -z ${running[$1]:-} ]] || kill_hard "$1"
    mapfile -t pids < <(pids_of "$1")
    kill -9 "${pids[@]}" 2>/dev/null || :
    for volume in one two bare; do umount -l "$dir/$1-$volume" 2>/dev/null || :; done
    rm -rf "${dir:?}/$1.pids" "${dir:?}/$1/run"
}
at_end() {
    local root group
    kill_host a
    kill_host b
    for root in /sys/fs/cgroup /sys/fs/cgroup/*; do
        group=$root/botella-test-$$
        [[ -d $group ]] || continue
        for _ in {1..50}; do
            find "$group" -depth -type d -delete 2>/dev/null && break
            sleep 0.1
        done
    done
}

sees_volumes() { [[ $(on "$1" volume ls --json | jq length) == 2 ]]; }
start_daemon() {
    local accel=$dir/$1/run/botella/accel # the KVM probe takes seconds, so it runs once
    mkdir -p "$dir/$1/run/botella"
    chmod 755 "$dir/$1"
    [[ ! -e $dir/accel ]] || install -D "$dir/accel" "$accel"
    BOTELLA_CGROUP=botella-test-$$/$1 "$builddir/daemon/botellad" --root "$dir/$1" --stderr \
        2>>"$dir/$1.log" &
    running[$1]=$!
    wait_until on "$1" status
    [[ ! -e $accel ]] || cp "$accel" "$dir/accel"
}
mount_lun() {
    local id
    id=$(sed -n 's/^uuid = //p' "$dir/$1/etc/botella/botella.conf")
    mkdir -p "$dir/$1-$2"
    "$builddir/mount.botella" "$dir/$2.lun" "$dir/$1-$2" \
        -o "host=$1,hostid=$id,run-dir=$dir/$1/run/botella"
    wait_until on "$1" volume show "$dir/$1-$2"
    on "$1" volume show "$dir/$1-$2" --json |
        jq '.supervisor, .pid | select(. > 0)' >>"$dir/$1.pids"
}
start_host() {
    start_daemon "$1"
    mount_lun "$1" one
    mount_lun "$1" two
    wait_until sees_volumes "$1"
}
knows_both() { [[ $(on "$1" status --json | jq '[.cluster_volumes[].hosts[]] | length') == 4 ]]; }

# begin_cluster NAME HOST...
begin_cluster() {
    local name
    begin "$1"
    chmod 755 "$dir" # QEMU is not root
    for name in br0 br1; do ip link add "$name" up type bridge || skip "no bridges"; done
    for name in one two; do
        truncate -s 1G "$dir/$name.lun"
        "$builddir/mkfs.botella" -q -L "$name" "$dir/$name.lun"
    done
    a init bottle --name a --address "${address[a]}" --listen "${address[a]}" >/dev/null
    start_host a
    [[ $* == *" b" ]] || return 0
    b join "$(a join --token 2>/dev/null)" --name b --address "${address[b]}" \
        --listen "${address[b]}" >/dev/null
    start_host b
    wait_until knows_both a
    wait_until knows_both b
}

# Provides the lab's kernel and its guest.
use_lab_guest() {
    local part
    need busybox cpio
    export LAB_BUILD=$builddir
    for part in lib kernel guest; do
        # shellcheck source=/dev/null
        source "$srcdir/lab/$part.sh"
    done
    kernel_fetch
}
console() { cat "$dir"/?/var/lib/botella/log/web.console.log; }
