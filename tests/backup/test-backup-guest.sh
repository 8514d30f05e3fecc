#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Backups of a guest that writes, while it migrates and while its host dies; and verify --boot.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# shellcheck source=tests/lab/common.sh
. "$(dirname "$0")/../lab/common.sh"
test_requires
trap test_ended EXIT
trap 'exit 1' INT TERM

nas=$LAB_DIR/nas folder=$VOLUME/vms/$GUEST
snapshots() { on "$1" 20 botella snapshot ls "$GUEST" --json | jq -r '.[].snapshot'; }
has_snapshots() { [[ $(snapshots "$1" | wc -l) == "$2" ]]; }

# check HOST KIND RESULT: the restore point of that result is what its snapshot holds.
check() {
    [[ $(jq -r '.guests[0] | "\(.kind) \(.consistency)"' <<<"$3") == "$2 crash-consistent" ]] ||
        test_fail "expected an $2 backup: $3"
    until_true 120 "the deletion of the other snapshots" has_snapshots "$1" 1
    on "$1" 120 botella restore "$GUEST" --from "$nas" --as check || test_fail "restore"
    on "$1" 120 cmp "$VOLUME/vms/check/disk0.img" \
        "$folder/.snapshots/$(snapshots "$1")/disk0.img" || test_fail "the restored disk differs"
    on "$1" 60 botella delete check --all --yes >/dev/null || test_fail "delete"
}
backup() { check "$1" "$2" "$(on "$1" 120 botella backup run "$GUEST" --to "$nas" --json)"; }

# hold_backup HOST: starts a full backup, and stops its worker once the snapshot exists.  The
# kernel and the initrd in the guest's folder keep it busy for some seconds.
hold_backup() {
    task=$(on "$1" 60 botella backup run "$GUEST" --to "$nas" --full --bwlimit 1M --no-wait --json |
        jq -r .task)
    until_true 60 "the snapshot" has_snapshots "$1" 2
    worker=$(pid_of "$1" botella-backup)
    kill -STOP "$worker"
}
finish_backup() {
    kill -CONT "$worker"
    check "$1" full "$(on "$1" 180 botella task wait "$task" --json | jq .result)"
}

test_say "three hosts, a guest on the first"
lab down
lab up --hosts 3 --array tgt --size 2G
mkdir "$nas"
make_volume h1 h2 h3
make_guest h1
boot=$(boot_id h1)
backup h1 full
backup h3 incremental

test_say "it migrates between two runs, and during one"
on h1 120 botella migrate "$GUEST" h2 || test_fail "migrate"
lives_on h2 "$boot"
backup h1 incremental
hold_backup h2
on h2 120 botella migrate "$GUEST" h1 || test_fail "migrate"
finish_backup h2
lives_on h1 "$boot"

test_say "its host dies while another one backs it up"
hold_backup h2
kill_host h1
finish_backup h2
until_true 120 "the failover" passed h3 $(($(last_record h1) + 20))
backup h3 incremental

test_say "the host that backs it up dies: its lock and its snapshot do not stay"
restart_host h1
hold_backup h2
kill_host h2
until_true 120 "a backup on h3" on h3 120 botella backup run "$GUEST" --to "$nas"
backup h3 incremental

test_say "verify --boot"
on h3 240 botella backup verify --from "$nas" --boot --expect "record " | grep booted ||
    test_fail "verify --boot"
refused 1 "did not boot" on h3 120 botella backup verify --from "$nas" --boot --timeout 2s
[[ $(on h3 20 botella list --json | jq -r '.[].name') == "$GUEST" ]] || test_fail "a guest is left"
until_true 30 "one QEMU" only_qemu h3
