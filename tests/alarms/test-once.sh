#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Three hosts notify of each alarm once, also when the sender or the mail server fails.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/alarms/receivers.sh"
cluster bottle a b c --zone here
start_receivers
sender_is() { on "$1" alarm show --json | jq -e --arg host "$2" '.sender == $host'; }
all_report() { b alarm ls --json | jq -e '.alarms[] | select(.hosts == ["a", "b", "c"])'; }
a alarm set hosts=a delay=1s >/dev/null
wait_until sender_is c a
wait_until all_report
configure
a alarm set delay=3s >/dev/null
wait_until told 1 raised "no corosync"

echo "# the sender dies, after the others have learnt what it has sent"
knows_it_was_sent() {
    jq -e '[.. | objects | select(.raised_ms and .raised == 15)] | length > 0' \
        "$dir/$1/var/lib/botella/settings.json"
}
wait_until knows_it_was_sent b
wait_until knows_it_was_sent c
kill_hard a
wait_until told 1 raised "host a is silent"
start_daemon a
wait_until told 1 cleared "host a is silent"
wait_until sender_is b a

echo "# an alarm comes and goes while the mail server is down"
kill_hard smtp
a host maintenance b on >/dev/null
wait_until hooked 1 "raised host b: this host is in maintenance"
wait_until hooked 1 "raised host a: this host cannot send alarms by mail"
a host maintenance b off >/dev/null
wait_until hooked 1 "cleared host b: this host is in maintenance"
start_mail
wait_until told 1 raised "host b: this host is in maintenance"
wait_until told 1 cleared "host b: this host is in maintenance"
wait_until told 1 cleared "host a: this host cannot send alarms by mail"

echo "# a mount without a watchdog is restarted by a mount.botella that wants one"
mkdir older
cp "$builddir"/{mount,mkfs}.botella older
ln -s "$builddir/cli" older/cli
build_of[c]=$dir/older
BOTELLA_WATCHDOG=off supervised=1 volume here c --size 1G --fence time
unset 'build_of[c]'
printf '#!/bin/sh\nexec env -u BOTELLA_WATCHDOG %s "$@"\n' "$builddir/mount.botella" >newer
install -m 755 newer older/mount.botella
check c volume restart here
wait_until told 1 raised "host c: volume here needs a watchdog"
check touch c/here/file

told 1 raised "no corosync" || fail "a standing alarm was repeated"
told 0 cleared "no corosync" || fail "a standing alarm was cleared"
told 1 raised "host a is silent" || fail "an alarm was repeated"
is "$(stat -c %a "$dir/c/var/lib/botella/settings.json")" 600

echo "# the sender dies as it tells that an alarm has cleared, and the alarm comes back"
maintenance="host c: this host is in maintenance"
write_hook deadly <<HOOK
"$dir/hook"
case "\$BOTELLA_ALARM_STATE \$BOTELLA_ALARM_TEXT" in
"cleared $maintenance"*) [ -e "$dir/killed" ] || { kill -9 ${running[a]}; touch "$dir/killed"; } ;;
esac
HOOK
a alarm set "hook=$dir/deadly" >/dev/null
a host maintenance c on >/dev/null
wait_until told 1 raised "$maintenance"
unset "vital[a]"
c host maintenance c off >/dev/null
wait_until test -e "$dir/killed"
c host maintenance c on >/dev/null
wait_until hooked 2 "raised $maintenance"
