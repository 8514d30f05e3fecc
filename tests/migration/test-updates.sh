#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Hosts report their updates and outdated code, with the real needrestart.  An upgrade puts updates
# into effect, and the cluster's sources and proxy reach apt.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/migration/packages.sh"
need needrestart python3 swtpm

with_libraries() { LD_LIBRARY_PATH=$3/usr/lib exec "$@"; }
# publish_library NAME VERSION PROGRAM: a copy of the one that this program loads.
publish_library() {
    local file
    file=$(ldd "$3" | awk "\$1 ~ /^$1/ { print \$3 }")
    publish "$1" "$2" "usr/lib/${file##*/}" "$file"
}
maps_deleted() { grep "$dir/h./usr/lib/.*(deleted)" "/proc/$1/maps"; }
row_says() {
    TEXT=$2 holds ".rows[] | select(.id == \"updates\") | .state == \"$1\" and
        (.findings | join(\"\n\") | contains(env.TEXT))" on h1 checklist
}
# serve UNIT COMMAND...: in the control group that systemd would give it.
serve() {
    mkdir -p "$BOTELLA_SANDBOX/system.slice/$1"
    # shellcheck disable=SC2016 # for that shell
    bash -c 'echo $$ >"$1/cgroup.procs"; "${@:2}" & wait' _ "$BOTELLA_SANDBOX/system.slice/$1" \
        "${@:2}" &>/dev/null &
    disown
}
end_services() { echo 1 >"$BOTELLA_SANDBOX/system.slice/cgroup.kill"; }

qemu=$(command -v qemu-system-x86_64)
publish botella 1 version
publish_library libpixman 1 "$qemu"
publish_library libjansson 1 "$builddir/daemon/botellad"
for host in h1 h2; do
    prepare_apt $host
    install_on $host botella_1
    install_on $host libpixman_1
    launcher_of[$host]=with_libraries
done
cluster bottle h1 h2 --zone here
volume here h1 h2
rm systemctl.calls

case_guests_get_a_patched_qemu_without_a_reboot() {
    running_guest h1 a
    publish_library libpixman 2 "$qemu"
    assert '.plan.hosts | all(.evacuate and .reboot == [] and .restart == [])' \
        on h1 cluster upgrade --dry-run
    assert '.migrations == 2' on h1 cluster upgrade
    ! maps_deleted "$(qemu_of h1 a)" || fail "the guest runs the replaced library"
    [[ ! -e systemctl.calls ]] || fail "systemctl was called: $(<systemctl.calls)"
    check is_open h1

    install_on h1 libpixman_2
    wait_until alarm_says h2 "not in effect yet (QEMU)"
    expect 0 "Guests with an outdated QEMU: a" on h2 updates ls h1
    check on h1 stop a
    wait_until no_alarm h2 host.code_outdated
}

case_a_tpm_gets_a_patched_library() {
    publish_library libtpms 1 "$(command -v swtpm)"
    install_on h1 libtpms_1
    running_guest h1 windows tpm=yes
    assert '.outdated.guests == []' on h1 updates ls h1

    publish_library libtpms 2 "$(command -v swtpm)"
    assert '.expected.guests == ["windows"]' on h1 updates ls h1 --refresh
    install_on h1 libtpms_2
    assert '.outdated.guests == ["windows"]' on h1 updates ls h1
    check on h1 stop windows
}

case_botellad_gets_a_patched_library() {
    install_on h1 libjansson_1
    stop_daemon h1
    start_daemon h1
    wait_until shares here h1 h2
    publish_library libjansson 2 "$builddir/daemon/botellad"
    assert '.plan.hosts[0].restart == ["botellad.service"]' on h2 cluster upgrade --dry-run

    echo "a restart without effect is not done"
    begin_upgrade
    wait_until rm restarting
    expect 1 "botellad.service still runs replaced code" on h2 task wait "$task"

    begin_upgrade --resume
    wait_until test -e restarting
    stop_daemon h1
    start_daemon h1
    rm restarting
    check on h2 task wait "$task"
    ! maps_deleted "${running[h1]}" || fail "botellad runs the replaced library"
}

case_a_kernel_that_was_installed_by_hand() {
    publish linux-image-999 1 boot/vmlinuz-999
    install_on h1 linux-image-999_1
    wait_until holds 'map(.reboot_pending) == [true, false]' on h2 host ls
    check row_says open "h1 runs outdated code"
    apt_on h1 apt-get purge linux-image-999 >/dev/null
    wait_until no_alarm h2 host.code_outdated
}

# Only needrestart sees a replaced script, or a rebuilt kernel with the same version.
case_needrestart() {
    mkdir -p /run/systemd/system
    # shellcheck disable=SC2016 # Perl
    echo '$nrconf{blacklist_interp} = [];' |
        install -D -m 644 /dev/stdin h1/etc/needrestart/needrestart.conf
    echo 'sleep 900;' >script
    publish agent 1 usr/bin/agent script
    publish open-iscsi 1 usr/sbin/iscsid "$(command -v sleep)"
    install_on h1 agent_1
    install_on h1 open-iscsi_1
    serve agent.service perl "$dir/h1/usr/bin/agent"
    serve iscsid.service "$dir/h1/usr/sbin/iscsid" 900
    assert '.outdated == {reboot: [], restart: [], guests: []}' on h1 updates ls h1

    sleep 3 # needrestart's tolerance
    publish agent 2 usr/bin/agent script
    check on h1 cluster upgrade h1
    check grep -x 'try-restart agent.service' systemctl.calls
    wait_until alarm_says h2 "not in effect yet (agent.service)"

    publish open-iscsi 2 usr/sbin/iscsid "$(command -v sleep)"
    assert '.plan.hosts[0].reboot == ["iscsid.service"]' on h1 cluster upgrade --dry-run

    echo "a service that has mounted a volume is never restarted"
    publish mounter 1 usr/bin/mounter "$(command -v sleep)"
    install_on h1 mounter_1
    cp "$(command -v sleep)" mount.botella
    serve site.service "$dir/h1/usr/bin/mounter" 900
    serve site.service "$dir/mount.botella" 900
    publish mounter 2 usr/bin/mounter "$(command -v sleep)"
    assert '.expected.reboot == ["iscsid.service", "site.service"]' on h1 updates ls h1 --refresh
    end_services
    install_on h1 mounter_2
    install_on h1 open-iscsi_2

    rm -r /run/systemd # which would tell needrestart that this is a container
    mount -t tmpfs boot /boot
    head -c 1M /dev/zero >"/boot/vmlinuz-$(uname -r)"
    assert '.outdated.reboot == ["kernel"]' on h1 updates ls h1
    umount /boot
    rm -r h1/etc/needrestart
    assert '.outdated.reboot == []' on h1 updates ls h1
}

case_services_that_must_not_restart() {
    local unit
    install -D /dev/stdin h1/etc/needrestart/needrestart.conf <<'END'
$nrconf{override_rc} = { qr(^vpn) => 0, qr(^systemd-logind) => 0, qr(^plain) => 1 };
$nrconf{blacklist_rc} = [ qr(^ignored) ];
END
    echo SubState=start >oneshot.service
    echo Transient=yes >run-u7.service
    echo TriggeredBy=nightly.timer >nightly.service
    echo SubState=exited >starter.service
    echo TriggeredBy=plain.socket >plain.service
    publish daemons 1 usr/bin/daemon "$(command -v sleep)"
    install_on h1 daemons_1
    for unit in iscsid ovs-vswitchd systemd-networkd vpn starter plain systemd-logind \
        ignored oneshot run-u7 nightly; do
        serve $unit.service "$dir/h1/usr/bin/daemon" 900
    done

    echo "neither by the upgrade, nor by the script of their package, as that of open-iscsi does"
    postinst='deb-systemd-invoke restart iscsid.service other.service
        deb-systemd-invoke stop ovs-vswitchd.service
        deb-systemd-invoke start iscsid.socket' \
        publish daemons 2 usr/bin/daemon "$(command -v sleep)"
    wait_until holds '.expected | .restart == ["plain.service", "systemd-logind.service"] and
        (.reboot | map(rtrimstr(".service"))) ==
        ["iscsid", "ovs-vswitchd", "starter", "systemd-networkd", "vpn"]' \
        on h1 updates ls h1 --refresh

    local script=$srcdir/daemon/migration/upgrade.sh run=$dir/h1/run/botella plan
    expect 1 "which is not in the plan" apt_on h1 "$script" check "$run"
    expect 1 "which is not in the plan" apt_on h1 "$script" install "$run"
    mapfile -t plan < <(apt_on h1 "$script" survey "$run" | awk '/^package/ { print $2 "=" $4 }')
    rm -f systemctl.calls
    check apt_on h1 "$script" install "$run" /plan "${plan[@]}"
    is "$(<systemctl.calls)" "restart other.service
start iscsid.socket
try-restart plain.service
try-restart systemd-logind.service"
    check grep -x iscsid.service h1/run/botella/reboot-required

    end_services
    rm -r h1/etc/needrestart h1/run/botella/reboot-required
}

case_sources_and_proxy() {
    local host url proxy=http://127.0.0.1:$((port + 50)) password='s3cr3t "p@ss";/%41 '
    local file=etc/apt/sources.list.d/debian-security.sources
    printf '%s\n' 'Types: deb' "URIs: file:$dir/missing" 'Suites: stable-security/' \
        'Trusted: yes' >own.sources
    for host in h1 h2; do
        install -D -m 644 own.sources $host/$file
        mv $host/etc/apt/sources.list $host.list
    done
    assert '.unreadable' on h1 updates ls h2 --refresh
    wait_until has_alarm h1 host.sources_unreadable
    check row_says open "h2 cannot read its sources"

    expect 2 "a login needs" on h1 updates set --proxy $proxy --proxy-user ann:s3cr3t
    expect 2 "colon" on h1 updates set --proxy $proxy --proxy-user ann:s3cr3t \
        --proxy-password-file "$(secret_file password x)"
    expect 2 "goes into --proxy-user" on h1 updates set --proxy http://me:s3cr3t@proxy
    for url in ftp://proxy http:// 'http://a";b' $'http://a\nb' ''; do
        expect 2 "--proxy needs" on h1 updates set --proxy "$url"
    done
    expect 2 "give --botella" on h1 updates set
    expect 2 "a login needs" on h1 updates set --proxy $proxy --proxy-user ann

    printf 'ann:%s\n' "$password" >login
    python3 "$srcdir/tests/migration/proxy.py" "${proxy##*:}" repo login 2>proxy.log &
    running["proxy"]=$!
    wait_until bash -c ": </dev/tcp/127.0.0.1/${proxy##*:}"
    publish botella 2 version
    echo 'Label: Debian-Security' >repo/Release
    check on h1 updates set --security http://mirror.invalid/security --proxy $proxy
    wait_until alarm_says h1 "407"
    check on h1 updates set --proxy $proxy --proxy-user ann \
        --proxy-password-file "$(secret_file password "$password"$'\r')"
    wait_until no_alarm h1 host.sources_unreadable
    wait_until alarm_says h1 "security updates are waiting (1)"
    expect 0 "as user ann" on h2 updates show

    check on h1 cluster upgrade
    versions_are "2 2"
    is "$(find h[12]/var/cache/apt -name '*.deb')" "" "downloads"
    wait_until row_says "done" ""
    wait_until no_alarm h1 host.updates_waiting

    echo "the password is only where root alone can read it"
    is "$(grep -rlF -D skip s3cr3t h[12]/{etc,run,var} h[12].log | xargs stat -c '%a %n' | sort)" \
        "$(printf '600 %s\n' h{1,2}/{run/botella/updates.proxy,var/lib/botella/settings.json})"
    ! on h1 updates show --json | grep s3cr3t || fail "updates show has the password"
    check on h1 report --output bundle.tar.gz
    ! tar -xzOf bundle.tar.gz | grep s3cr3t || fail "the support bundle has the password"

    echo "a new source, none, and the hosts' own again"
    check on h1 updates set --botella http://mirror.invalid/botella --security none --proxy $proxy
    wait_until grep -x 'URIs: http://mirror.invalid/botella' h2/${file%/*}/botella.sources
    wait_until grep -x 'Enabled: no' h2/$file
    wait_until test ! -e h2/run/botella/updates.proxy
    check on h1 updates set --botella local --security local --proxy local
    wait_until cmp own.sources h2/$file
    wait_until test ! -e h2/etc/apt/apt.conf.d/80botella-proxy
    is "$(ls h2/${file%/*})" "${file##*/}"
    kill_hard proxy
}

run_cases guests_get_a_patched_qemu_without_a_reboot a_tpm_gets_a_patched_library \
    botellad_gets_a_patched_library a_kernel_that_was_installed_by_hand needrestart \
    services_that_must_not_restart sources_and_proxy
