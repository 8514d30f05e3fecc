# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034 # variables shared with the rig
# A mail server, a syslog server and a hook.

need ss socat
/usr/bin/python3 -c 'import aiosmtpd' || skip "needs python3-aiosmtpd"

listens() { [[ -n $(ss -Hltun "sport = :$1") ]]; }

start_mail() {
    /usr/bin/python3 -m aiosmtpd -n -l 127.0.0.1:2525 -c aiosmtpd.handlers.Mailbox "$dir/mail" \
        2>>"$dir/smtp.log" &
    running[smtp]=$!
    wait_until listens 2525
}

start_receivers() {
    socat -u TCP-LISTEN:1514,bind=127.0.0.1,fork,reuseaddr "OPEN:$dir/syslog.log,creat,append" &
    running[syslog]=$!
    write_hook hook <<HOOK
echo "\$BOTELLA_ALARM_STATE \$BOTELLA_ALARM_TEXT" >>"$dir/hook.log"
cat >"$dir/hook.json"
HOOK
    touch "$dir/hook.log" "$dir/syslog.log"
    start_mail
    wait_until listens 1514
}

configure() {
    a alarm set delay=1s syslog=tcp://127.0.0.1:1514 "hook=$dir/hook" mail-to=ops@example.org \
        mail-server=smtp://127.0.0.1:2525 >/dev/null
}

mail_bodies() { perl -0777 -pe 's/\A.*?\n\r?\n//s; s/=\r?\n//g' "$dir"/mail/new/* </dev/null; }

# mailed, logged, hooked COUNT TEXT
mailed() { [[ $(mail_bodies | grep -cF -- "$2") == "$1" ]]; }
logged() { [[ $(grep -cF -- "$2" "$dir/syslog.log") == "$1" ]]; }
hooked() { [[ $(grep -cF -- "$2" "$dir/hook.log") == "$1" ]]; }

# told COUNT raised|cleared TEXT: by every channel.
told() {
    local label=ALARM
    [[ $2 == raised ]] || label=CLEARED
    mailed "$1" "$label: $3" && logged "$1" "$label: $3" && hooked "$1" "$2 $3"
}
