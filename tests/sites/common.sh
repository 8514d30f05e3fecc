# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # tests/cli/common.sh sets dir, port and running
# Two clusters, a and b, with one host and one volume each; to be sourced first.  They call each
# other east (a) and west (b).  Guests have no OS: they print "login:" and halt.
# shellcheck source=tests/backup/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/../backup/common.sh"
need qemu-system-x86_64 pgrep
own_cgroup=botella-test-$$ # tests that run at the same time have guests of the same name

kill_qemus() {
    local file pid
    for file in "$dir/$1"/run/botella/guests/*/state.json; do
        pid=$(jq .pid "$file" 2>/dev/null) || continue
        ((pid <= 1)) || kill -9 "$pid" 2>/dev/null || true
    done
}
at_end() {
    local host group
    for host in a a2 b b2; do
        kill -9 "${running[$host]-}" 2>/dev/null
        kill_qemus "$host"
    done
    for group in /sys/fs/cgroup{,/*}/"$own_cgroup"; do
        for _ in {1..50}; do
            [[ -d $group ]] || break
            find "$group" -depth -type d -delete 2>/dev/null || sleep 0.1
        done
    done
}

two_sites() {
    begin "$1"
    chmod 755 "$dir" # QEMU runs as another user
    cd "$dir" || exit 1
    new_cluster a 127.0.86.1 dmz
    new_cluster b 127.0.87.1 dmz
    new_volume fast dmz
    new_volume far dmz
    mount_volume a fast dmz
    mount_volume b far dmz
    # Rules for cut_link must come before that for local addresses.
    ip rule add priority 100 table local
    ip rule del priority 0
}

pair_sites() {
    b site invite east --volume far 2>/dev/null | a site pair west >/dev/null
    wait_until is_connected a
    wait_until is_connected b
}
is_connected() { on "$1" site ls --json | jq -e '.sites[0].state == "connected"'; }

link_rules() {
    ip rule "$1" priority 10 ipproto tcp dport $((port - 1)) prohibit
    ip rule "$1" priority 11 ipproto tcp sport $((port - 1)) prohibit
}
cut_link() { link_rules add; }
mend_link() { link_rules del; }

# new_guest NAME SIZE KEY=VALUE...: on a.
new_guest() {
    # mov si,text; mov dx,0x3f8; mov cx,7; rep outsb; cli; hlt
    local code='\xbe\x0d\x7c\xba\xf8\x03\xb9\x07\x00\xf3\x6e\xfa\xf4login:\n'
    expect 0 "" a create "$1" memory=32M serial=yes shutdown.timeout=1s "${@:3}" --disk "$2" \
        --volume fast
    printf '%b%490s\x55\xaa' "$code" '' |
        dd of="a/fast/vms/$1/disk0.img" conv=notrunc,fsync status=none
}

# replica HOST GUEST: prints its folder.
replica() {
    local site=east volume=far
    [[ $1 == b* ]] || site=west volume=fast
    echo "$1/$volume/.replicas/$site/$(on "$1" site replicas $site "$2" --json |
        jq -r '.replicas[0].uuid')"
}
# newest HOST GUEST [FILE]: prints the path of a file in the replica's newest point.
newest() {
    local site=east
    [[ $1 == b* ]] || site=west
    echo "$(replica "$1" "$2")/.snapshots/$(on "$1" site replicas $site "$2" --json |
        jq -r '.replicas[0].points[0].snapshot')/${3:-disk0.img}"
}
has_arrived() { cmp "$(newest "$1" "$2")" "$3"; }

state_is() {
    on "$1" list --json |
        jq -e --arg name "$2" --arg state "$3" 'any(.name == $name and .state == $state)'
}
is_no_guest() { on "$1" list --json | jq -e --arg name "$2" 'all(.name != $name)'; }
has_alarm() {
    { on "$1" status --json || true; } |
        jq -e --arg kind "$2" 'any(.alarm_details[]; .kind == $kind)'
}
no_alarm() { ! has_alarm "$@"; }
check() { "$@" >/dev/null || fail "not true: $*"; }

# power_off HOST LABEL
power_off() {
    kill_hard "$1"
    kill_qemus "$1"
    pkill -9 -P "${running[mount-$1-$2]}" || true
    kill_hard "mount-$1-$2"
    umount -l "$dir/$1/$2"
    rm -rf "${dir:?}/$1/run/botella"/*
}
power_on() {
    start_daemon "$1"
    mount_volume "$1" "$2" dmz
}
