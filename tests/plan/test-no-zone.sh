#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# A volume that was formatted without --zone is for every host, and everything works on it.
# shellcheck source=tests/plan/three-hosts.sh
source "$(dirname "$0")/three-hosts.sh"
two_hosts no-zone
truncate -s 2G "$dir/plain.lun"
"$builddir/mkfs.botella" -q -L plain --profile fast "$dir/plain.lun"
for host in a b; do mount_volume $host plain; done
for host in a b; do
    wait_until holds 'any(.cluster_volumes[]; .label == "plain" and (.hosts | length) == 2)' \
        $host status
done

echo "# templates, import and backup"
define gold --volume plain
expect 0 "" a template gold
expect 0 "" a create web --from gold
truncate -s 1M "$dir/old.img"
expect 0 "" a import "$dir/old.img" --name old --volume plain
mkdir "$dir/target"
expect 0 "" a backup run web --to "$dir/target"
expect 0 "" a restore web --from "$dir/target" --as copy
same '["plain"]' 'map(.volume_label) | unique' a list

echo "# check, migration and the failover plan"
expect 0 "" a check web
expect 0 "" a start web
expect 0 "" a migrate web beta
expect 0 "" b migrate web
wait_until holds '[.hosts[].guests[].to] == ["beta"]' a failover plan alpha

echo "# failover"
pids="$(qemu_of a web) $(a volume show plain --json | jq '.supervisor // empty, .pid')"
kill_host a
# shellcheck disable=SC2086 # a list of numbers
kill -9 $pids
wait_until runs_on b web beta
