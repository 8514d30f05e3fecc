#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A revocation holds for a running task, on a host that is cut off, and after a rebuild.
source "$(dirname "$0")/../rig/rig.sh"
source "$srcdir/tests/access/common.sh"

only_root() { expect 3 "admits only root" as "$@"; }
# ends_with_login LOGIN COMMAND...: the command revokes it while its task runs on the other host.
ends_with_login() {
    local task
    task=$(get .task as "$1" a migrate web a --no-wait)
    check "${@:2}"
    wait_until holds '.state == "cancelled"' a task show "$task"
}

wire a b n
cluster lab a b --zone z --profile fast
volume fast a b
running_guest b web migrate.bandwidth=100

echo "# a task is cancelled with its token, and with its session"
ends_with_login "$(new_token brief --role administrator)" a token revoke brief
pam_account "$dir/a/etc/botella" nobody secret
check a grant add user:nobody operator --cluster
ends_with_login "$(login nobody secret)" b session revoke nobody

leaked=$(new_token leaked --role administrator)
kept=$(new_token kept --role operator)
key=$(secret_file key "a long passphrase")
mkdir config
check a backup run --cluster-config --to "$dir/config" --key-file "$key"

echo "# a host that is cut off serves users until the volume shows a revocation"
disconnect b a
check a job create other schedule=manual guests=web "to=$dir/config"
check as "$kept" b pause web
check a token revoke leaked
only_root "$leaked" b stop web
only_root "$leaked" b list
check b resume web
reconnect b
wait_until as "$kept" b list
expect 3 "not logged in" as "$leaked" b list

echo "# without a volume nothing tells that host, so the revocation is incomplete"
check a token create unheard --role viewer
unmount_volume a fast
disconnect b a
expect 1 "accept the token until they reconnect: b" a token revoke unheard

echo "# so is the end of a quarantine, unless only the host itself misses it"
expect 1 "b may keep the quarantine" a host release a
check a host release b

echo "# a rebuilt cluster has no volume that would show it"
power_off a
power_off b
identify n
expect 0 "" on n cluster restore --from "$dir/config" --key-file "$key" "${identity[@]}" --json
result_is '.disabled_tokens | sort' '["kept","leaked"]'
start_daemon n
check on n cluster take-over --yes
check on n token enable kept
pam_account "$dir/n/etc/botella" nobody secret
only_root "$(on n login nobody <<<secret)" on n list
only_root "$kept" on n list
wait_until has_alarm n settings.behind
check on n cluster accept --yes
check no_alarm n settings.behind
check as "$kept" on n list
expect 3 "not logged in" as "$leaked" on n list
assert '[.tokens[] | select(.disabled).name] == ["leaked"]' on n token ls
