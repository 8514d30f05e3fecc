#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# The first boot of an installed host, and what its screen says.  systemd, chrony and agetty are
# stand-ins.
source "$(dirname "$0")/../rig/rig.sh"
state=/var/lib/botella-first-boot
[[ :$srcdir:$builddir != *:/var/lib/* ]] || skip "the sources are in /var/lib, which the test hides"

mkdir bin etc
mount -t tmpfs tmpfs etc
cp -a /etc/{passwd,group,nsswitch.conf,alternatives,ld.so.cache} etc/
mount --bind etc /etc
mount -t tmpfs tmpfs /var/lib
hostname fresh
echo false | install -D /dev/stdin /var/lib/botella-console/manager
touch web
install /dev/stdin bin/systemctl <<END
#!/bin/sh
case \$1 in
enable | disable) echo "\$1" >>'$dir/web' ;;
restart) bash '$srcdir/release/host/console.sh' && bash '$srcdir/release/host/banner.sh' ;;
-q) tail -n 1 '$dir/web' | grep -q enable ;;
esac
END
ln -s /bin/true bin/agetty
ln -s /bin/true bin/sleep
ln -s /bin/false bin/chronyc # no NTP server answers

host_script() { PATH=$dir/bin:$builddir/cli:$PATH bash "$srcdir/release/host/$1.sh"; }
screen_shows() { expect 0 "$1" cat /etc/issue.d/botella.issue; }

echo "# the answer \"later\" leaves no request"
expect 0 "" host_script console
expect 0 "" host_script banner
screen_shows "This host is not in a cluster."

echo "# a failed join is retried, and kept for the next boot"
cluster office a
token=$(a join --token)
stop_daemon a
printf 'join\n%s\n\n' "$token" | install -D /dev/stdin $state/request
expect 1 "refused" host_script first-boot
is "$(grep -c refused last.err)" 20 "attempts"
expect 1 "" grep -F "${token##*/}" <(cat /etc/issue.d/botella.issue $state/error)
screen_shows "could not create or join its cluster"
screen_shows "refused"

echo "# the next boot joins, and removes the token"
start_daemon a
expect 0 "" host_script first-boot
[[ ! -e $state ]] || fail "the request was kept"
screen_shows "iqn.2026-11.org.botella:"
reports true 'any(.name == "fresh")' a host ls

echo "# the console runs on managers only, and nothing else is changed twice"
is "$(<web)" "" "changes of botella-web without a botellad"
add_host edge --zone dmz
console_of() {
    BOTELLA_ROOT=$dir/$1 host_script console
    [[ $(xargs <web) == "$2" ]]
}
check console_of edge ""
check a zone manager edge on
wait_until console_of edge enable
check console_of edge enable
check a zone manager edge off
wait_until console_of edge "enable disable"
rm -r /var/lib/botella-console # as on a host from an older image
check console_of a "enable disable"
