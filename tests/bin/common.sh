# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# Hosts a and b, which share the volumes one and two.

# start_hosts SIZE: of each volume.
start_hosts() {
    cluster lab a b
    volume one a b --size "$1"
    volume two a b --size "$1"
    head -c 1M /dev/urandom >data
    printf '\1CD001' | dd of=data bs=32K seek=1 conv=notrunc,sync status=none # like an ISO image
}

fill() { dd if=data of="$1" bs=1M conv=notrunc,fsync status=none; }
holds_data() { cmp -n 1M data "$1" || fail "$1 has lost its data"; }

# new_guest NAME [KEY=VALUE...]: on volume one.  Sets uuid, and near to its disk.
new_guest() {
    expect 0 "" a create "$@" memory=64M --disk 4M --volume one --json
    # shellcheck disable=SC2034 # for the tests
    uuid=$(field .uuid)
    near=$dir/a/one/vms/$1/disk0.img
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

after_case() { expect 0 "" a bin purge --all --yes; }
