# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with the rig
# The test server for vSphere (vsphere/server.py), in $vc.  A guest has a folder of its name:
#
#   seen.raw     what it reads from its disk
#   state        its power state, whether its NIC connects, and its snapshots
#   on-METHOD    a script that runs before the reply to that call
source "$srcdir/lab/directory.sh"
vc=$dir/vc vc_address=127.0.0.1:${vc_port:-8989}
vsphere=(import "vsphere://$vc_address" --credentials "$vc/login")
mkdir -p "$vc"

# vc_guest NAME [JQ-OBJECT]: the object has attributes of vsphere/estate.py's Guest.
vc_guest() {
    mkdir -p "$vc/$1"
    jq -cn "{name: \"$1\"} + ${2:-null}" >>"$vc/guests"
}

vc_make_login() {
    directory_certificate "$vc/tls" 127.0.0.1,DNS:vc.test 2>"$vc/openssl.log"
    printf '%s\n' 'user = mover@vsphere.local' 'password = p<&>"ß s' "ca-file = $vc/tls/ca.pem" |
        install -m 600 /dev/stdin "$vc/login"
}

# vc_start vcenter|esxi: sets vc_pid.
vc_start() {
    vc_make_login
    env -C "$vc" python3 -B "$srcdir/tests/import/vsphere/standalone.py" "$1" "${vc_address#*:}" \
        >>"$dir/vsphere.log" 2>&1 &
    vc_pid=$!
}
vc_listens() { [[ -e $vc/ready ]]; }

# The rest is for the rig, with the volume "data" on host a.
start_vsphere() {
    need python3 openssl qemu-img
    vc_start "$1"
    running["vsphere"]=$vc_pid vital["vsphere"]=1
    wait_until vc_listens
}
move() { a "${vsphere[@]}" "$@"; }
in_vmware() { is "$(<"$vc/$1/state")" "$2" "$1 in VMware"; }
has_arrived() { same_file "$vc/$1/seen.raw" "$dir/a/data/vms/$1/disk0.img"; }

# The tests in vsphere/ start their own servers.
prepare_for_own_servers() {
    need python3 openssl qemu-img
    vc_make_login
    add_bridges br0 br1
    cluster lab a
    volume data a
}
run_python() { python3 -B "$srcdir/tests/import/vsphere/$1" "${@:2}"; }
