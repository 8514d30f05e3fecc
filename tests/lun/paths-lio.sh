#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A test of the whole system: wants a quiet machine; `./setup check --no-system` leaves it out.
[[ -z ${BOTELLA_NO_SYSTEM:-} ]] || exit 77
# The iSCSI backend over two paths that are cut, mended, frozen and thawed under load: through two portals, which are of two portal
# groups, and through one, as two portals of one group are; then also on a disk so slow that the array has writes under way when a
# path goes.  BOTELLA_PATHS_SECONDS: how long, each.
set -euo pipefail
. "$(dirname "$0")/targets.sh"
. "$(dirname "$0")/proxies.sh"
targets_begin
target_lio 64M
trap target_lio_said ERR

for run in 2 1 1-slow; do
    groups=${run%-slow}
    [[ $run == "$groups" ]] || target_lio_slow 60
    proxies_begin "$lio_port" $((lio_port + groups - 1))
    timeout 300 "$builddir/tests/lun/paths" "iscsi://127.0.0.1:$proxies,127.0.0.1:$((proxies + 1))/$target_iqn/0" "$dir/disturb" \
        "${BOTELLA_PATHS_SECONDS:-30}" "$groups"
    for path in 0 1; do "$dir/disturb" cut "$path"; done
done
