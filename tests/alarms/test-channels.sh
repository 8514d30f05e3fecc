#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Alarm settings, and delivery by syslog, e-mail and a hook, on one host.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/alarms/receivers.sh"
cluster bottle a --zone here
start_receivers

echo "# settings"
expect 1 "no notification is configured" a alarm test
expect 2 "colour is not a setting" a alarm set colour=red
expect 2 "syslog must be" a alarm set delay=5s syslog=tcp://logs:99999
expect 2 "mail-to must be" a alarm set $'mail-to=a@example.org\r\nBcc: b@example.org'
expect 2 "absolute path" a alarm set hook=notify.sh
expect 2 "no host z" a alarm set hosts=z
expect 0 "delay = 10s" a alarm show
configure

echo "# the test command"
expect 0 "mail: sent by host a" a alarm test
mailed 1 "TEST: this is a test" || fail "no test mail"
hooked 1 "test this is a test" || fail "no test of the hook"
wait_until grep -E '^<29>1 [-0-9]{10}T[:0-9]{8}Z a botella-alarm - test - TEST: ' "$dir/syslog.log"

echo "# an alarm"
wait_until told 1 raised "no corosync"
grep -q '^Subject: \[bottle\] ALARM: ' "$dir"/mail/new/* || fail "wrong subject"
grep -q '^<27>1 .* ALARM: no corosync' "$dir/syslog.log" || fail "wrong level"
is "$(jq -r '"\(.cluster) \(.hosts)"' "$dir/hook.json")" 'bottle ["a"]'
is "$(jq -r '"\(.kind) \(.severity)"' "$dir/hook.json")" "corosync.down warning"
mailed 1 "runbooks.md#corosync-is-down" || fail "the mail names no runbook"
expect 0 "warning: corosync.down; see runbooks.md#" a alarm ls
expect 0 "reported by a" a alarm ls
expect 0 "no corosync" a events

echo "# failures are reported per channel"
socat -u UDP-RECV:1515,bind=127.0.0.1 "OPEN:$dir/udp.log,creat" &
running[udp]=$!
wait_until listens 1515
write_hook failing <<<'echo "pager is down" && exit 3'
a alarm set "hook=$dir/failing" mail-server=smtp://127.0.0.1:2526 syslog=udp://127.0.0.1:1515 \
    >/dev/null
expect 1 "exited with status 3: pager is down" a alarm test
grep -q "mail: FAILED: cannot send mail" "$dir/last.out" || fail "the mail did not fail"
wait_until grep "TEST: this is a test" "$dir/udp.log"

echo "# one refused recipient does not cost the others their mail"
cat >"$dir/picky.py" <<'PYTHON'
from aiosmtpd.handlers import Mailbox
class Picky(Mailbox):
    attempts = 0
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("gone"):
            return "550 no such user"
        if address.startswith("grey"):
            self.attempts += 1
            if self.attempts % 2:
                return "450 try again later"
        envelope.rcpt_tos.append(address)
        return "250 OK"
PYTHON
PYTHONPATH=$dir /usr/bin/python3 -m aiosmtpd -n -l 127.0.0.1:2527 -c picky.Picky "$dir/picky" &
running[picky]=$!
wait_until listens 2527
a alarm set syslog= hook= mail-server=smtp://127.0.0.1:2527 \
    mail-to=gone@example.org,ops@example.org >/dev/null
expect 1 "refused <gone@example.org> (550 no such user)" a alarm test
grep -q '^X-RcptTo: ops@example.org' "$dir"/picky/new/* || fail "no mail for the other recipient"
a alarm set mail-to=gone@example.org >/dev/null
expect 1 "cannot send mail" a alarm test

echo "# a deferred recipient gets the mail later, and the others only once"
a alarm set mail-to=gone@example.org,grey@example.org,ops@example.org >/dev/null
# received NAME TEXT: in exactly one mail.
received() {
    [[ $(grep -lF "$2" "$dir"/picky/new/* | xargs -r grep -l "^X-RcptTo:.*$1@" | wc -l) == 1 ]]
}
echo "nonsense = yes" >"$dir/a/etc/botella/guest-policy.conf"
wait_until received grey "ALARM: the guest policy"
received ops "ALARM: the guest policy" || fail "the alarm was repeated"
a alarm set mail-to= >/dev/null
expect 0 "" a job create nightly all=yes "to=$dir" schedule=manual \
    mail-server=smtp://127.0.0.1:2527 mail-to=grey@example.org,ops@example.org
a job run nightly >/dev/null 2>&1 || true
for name in grey ops; do
    received "$name" "Subject: Backup job nightly" || fail "not one report for $name"
done
