# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the variables of tests/lab/common.sh and lab/lib.sh
# What the tests of emulated Debian machines share.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/lab/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lab/common.sh"
# shellcheck source=tests/hosts/machines.sh
. "$srcdir/tests/hosts/machines.sh"
test_requires
packages=("$srcdir"/build-deb/botella{,-fs,-web}_*.deb)

# shellcheck disable=SC2317 # called by test_ended
test_logs() {
    local name
    echo "--- the array"
    tail -n 60 "$LAB_DIR/array/console.log" || :
    for name in m1 m2; do
        echo "--- $name"
        tail -n 15 "$LAB_DIR/$name".{qemu,console}.log || :
        ! machine_is_up $name ||
            at $name 'journalctl -n 60 --no-pager -t botella -t botellad
                journalctl -n 200 --no-pager -t mount.botella' || :
        # The events also cover the time before a reboot.
        ! machine_is_up $name ||
            at $name "grep '\"migrate\\.' /var/lib/botella/events.jsonl | tail -n 10" || :
        machine_hang_up $name
    done
}
trap test_ended EXIT
trap 'exit 1' INT TERM

# guide NAME BEGINNING: runs the guide's first command that begins so.
guide() {
    local line
    line=$(sed 's/^ *\(h[12]# \)\?//' "$srcdir"/docs/guide/{install,storage}.md |
        awk -v at="$2" 'index($0, at) == 1 && !seen++')
    [[ $line ]] || test_fail "the guide has no command that begins with: $2"
    line=${line//iscsi:\/\/PORTAL\/IQN\/LUN/$(array_source)}
    test_say "$1# ${line%%  #*}" >&2
    machine_ssh "$1" "$line" <<<"${token:-}" || test_fail "on $1: $line"
}
# holds NAME ARGUMENTS FILTER
holds() {
    at "$1" "botella $2 --json" 2>/dev/null | jq -e "$3" >/dev/null || { sleep 2 && false; }
}
runs_on() { holds "$1" list "any(.[]; [.name, .state, .host] == [\"$2\", \"running\", \"$1\"])"; }
is_protected() { holds "$1" "failover plan $1" '[.hosts[].guests[].to] | length > 0 and all'; }
both() {
    "$@" m1 &
    local first=$!
    "$@" m2
    wait $first
}
copy_packages() {
    until_true 600 "$1 to boot" machine_is_up "$1"
    tar -C "$srcdir/build-deb" -c "${packages[@]##*/}" | machine_ssh "$1" 'tar -x'
    at "$1" 'rm -f /etc/dpkg/dpkg.cfg.d/*' # the lab's image leaves documentation out
}
install_on() {
    copy_packages "$1"
    guide "$1" 'apt-get install' >/dev/null
}
mount_on() {
    local command
    for command in "echo 'iscsi" 'systemctl daemon-reload' 'mount --mkdir'; do
        guide "$1" "$command"
    done
}

last_of_all() { records "$(console m1)" "$(console m2)" | sort -n | awk 'END { print $1 + 0 }'; }
slowly() { "$@" || { sleep 1 && false; }; }

# A copy of the guest's console log, which outlives the machine.
follow_console() {
    mkdir -p "$(dirname "$(console "$1")")"
    ssh_seconds=3600 machine_ssh "$1" 'tail -n +1 -F /var/lib/botella/log/web.console.log' -n \
        >"$(console "$1")" 2>/dev/null &
}

require_kvm() {
    at "$1" "sed -i '/accel =/d' /etc/botella/botella.conf &&
        echo 'accel = kvm' >>/etc/botella/botella.conf && modprobe kvm_amd &&
        udevadm trigger -w -c add /dev/kvm && systemctl restart botellad"
    until_true 120 "botellad on $1" holds "$1" status '.volumes == []'
}

admit() { at "$1" 'botella lun initiators --json' | array_admit_listed; }

# bare_machines [OPTION...]: an array (options of `lab up`), m1 and m2.
bare_machines() {
    machines_prepare
    lab down
    lab up --hosts 1 --no-cluster --size 32G "$@"
    node_kill h1
    array_favor
    machine_on m1
    machine_on m2
}

# two_machines [OPTION...]: the same as a cluster.
two_machines() {
    bare_machines "$@"
    both install_on
    guide m1 'botella init'
    token=$(guide m1 'botella join --token')
    guide m2 'botella join - '
    admit m1
    admit m2
}
sees_both() { until_true 120 "both hosts on $1" holds "$1" status '.cluster_volumes[0].hosts[1]'; }
