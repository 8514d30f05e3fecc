# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2154 # dir is set by tests/cli/common.sh
# Hosts a and b, which share the volumes one and two.  To be sourced first.
# shellcheck source=tests/templates/hosts.sh
source "$(dirname "${BASH_SOURCE[0]}")/../templates/hosts.sh"

# start_hosts SIZE: of each volume.  Goes on in $dir.
start_hosts() {
    local volume
    cd "$dir" || exit
    mkdir -p {a,b}/run/botella
    start_first_host
    b join "$(a join --token 2>/dev/null)" --name b --address 127.0.85.2 --listen 127.0.85.2 \
        >/dev/null
    [[ ! -e a/run/botella/accel ]] || cp {a,b}/run/botella/accel # saves a probe of KVM
    start_daemon b
    for volume in one two; do
        new_volume "$volume" "$1"
        mount_volume a "$volume"
        mount_volume b "$volume"
        wait_until has_volume a b "$volume"
        wait_until has_volume b a "$volume"
    done
    head -c 1M /dev/urandom >data
    printf '\1CD001' | dd of=data bs=32K seek=1 conv=notrunc,sync status=none # like an ISO image
}

at_end() {
    local name
    for name in $(a list --json | jq -r '.[] | select(.held).name'); do a stop "$name"; done
}

fill() { dd if=data of="$1" bs=1M conv=notrunc,fsync status=none; }
holds_data() { cmp -n 1M data "$1" || fail "$1 has lost its data"; }

# new_guest NAME [KEY=VALUE...]: on volume one.  Sets uuid, and near to its disk.
new_guest() {
    expect 0 "" a create "$@" memory=64M --disk 4M --volume one --json
    # shellcheck disable=SC2034 # for the tests
    uuid=$(field .uuid)
    near=$dir/a-one/vms/$1/disk0.img
    fill "$near"
}

# add_far_disk NAME: on volume two.  Sets far to it.
add_far_disk() {
    expect 0 "" a disk add "$1" 16M --on two --json
    far=$(field .path)
    fill "$far"
}

in_bin() { a bin ls --json | jq -r '.entries[].guest' | xargs; }
bin_is() { [[ $(in_bin) == "$1" ]]; }
has_event() { grep -qF -- "$1" <(a events); }

# run_cases CASE...: or those in $CASES.
run_cases() {
    local name
    for name in ${CASES:-$*}; do
        "$name"
        echo "ok $name"
        expect 0 "" a bin purge --all --yes
    done
}
