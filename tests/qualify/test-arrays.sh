#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# botella qualify on real iSCSI targets: tgt cannot fence, and LIO with two paths is safe.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/qualify/common.sh"
source "$srcdir/tests/lun/targets.sh"

password_is_hidden() {
    ! grep -rqs chap-secret "$dir"/last.* "$dir"/?.log "$dir"/?/{run,var} ||
        fail "the password is disclosed"
}

# start_with_secret [--arg NAME VALUE]...: prints the task's ID.
start_with_secret() {
    jq -Rc --arg source "$source" "$@" \
        '{id: 1, call: "volume.qualify", args: ($ARGS.named + {chap: ., no_wait: true})}' \
        "$dir/chap" | socat -t 120 - "UNIX-CONNECT:$dir/a/run/botella/botellad.sock" |
        jq -r '.result.task // empty'
}

target_tgt 1G
running[tgt]=$tgt_pid
tgt() { tgtadm -C $((tgt_port % 30000 + 100)) --lld iscsi --mode account --user host "$@"; }
tgt --op new --password chap-secret-123
tgt --op bind --tid 1
install -m 600 /dev/stdin "$dir/chap" <<<host:chap-secret-123
expect 1 "cannot open the LUN" a qualify "$source" --yes
expect 1 "cannot fence" a qualify "$source" --yes --json --secret-file "$dir/chap" \
    --initiator iqn.2026-11.lab:%h
outcomes unsafe failed untested{,,,,,,,}
password_is_hidden
nothing_is_left

lio_options=array.chap=$(<"$dir/chap") target_lio 1G
running[lio]=$lio_pid
expect 1 "cannot open the LUN" a qualify "$source" --yes
echo "# the secret is in the call, as the console sends it"
expect 1 "not both" a task wait "$(start_with_secret --arg secret_file "$dir/chap")"
expect 0 "" a task wait "$(start_with_secret)" --json
password_is_hidden
cp last.out task.json
expect 0 "" jq .result task.json
outcomes safe passed{,,,,,,,,}
reports '"done"' '.rows[] | select(.id == "qualified") | .state' a checklist
expect 1 "" a volume id "$source" --secret-file "$dir/chap"
nothing_is_left
echo ok
