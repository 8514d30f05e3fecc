#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# report.sh BOTELLA CONF_DIR STATE_DIR COROSYNC_DIR: `botella report`; writes a tar.gz to standard
# output.  It takes only what is named here: no keys, cluster settings, job definitions, console
# logs, audit log or history.  No command may hang it.
set -uo pipefail
botella=$1 conf=$2 state=$3 corosync=$4
readonly LOG_LINES=20000 SECONDS_EACH=20
umask 077
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
mkdir "$work/botella-report" && cd "$work/botella-report" || exit 1

# Free text may hold a password, and so may a URL.  QEMU quotes an option that it refuses.
scrub() {
    local keys='boot\.append|qemu\.args|description|cloud-init'
    sed -E -e "s/(\"($keys)\": *)\"([^\"\\\\]|\\\\.)*\"/\\1\"(omitted)\"/g" \
        -e "s/^([[:space:]#]*($keys)[[:space:]]*=).*/\\1 (omitted)/" \
        -e 's/((qemu[a-z0-9_-]*|QEMU [a-z0-9 ]*): -[a-z-]+)[ :]([^"\\]|\\.)*/\1 (omitted)/g' |
        "$botella" --redact
}

# take FILE COMMAND...: its output and errors, or why there are none.
take() {
    mkdir -p "$(dirname "$1")"
    command -v "$2" >/dev/null || return 0
    { timeout -k 2 $SECONDS_EACH "${@:2}" 2>&1 </dev/null || echo "exit status $?"; } | scrub >"$1"
}

take version.txt "$botella" --version
for verb in status check list tasks events 'host ls' 'volume ls' 'zone check' 'network ls' \
    'alarm ls' 'failover status' 'failover plan' 'failover history'; do
    echo "report: botella $verb" >&2
    # shellcheck disable=SC2086 # a noun and a verb
    take "cluster/${verb// /-}.json" "$botella" $verb --json
done

for file in "$conf"/{botella,cluster}.conf "$corosync/corosync.conf"; do
    take "config/${file##*/}" cat "$file"
done
take config/fstab grep -w botella "$conf/../fstab"
take config/files.txt ls -lR "$conf"

echo "report: volumes and guests" >&2
while read -r volume; do
    folder=volumes/${volume//\//_}
    take "$folder/show.json" "$botella" volume show "$volume" --json
    take "$folder/guests.txt" find "$volume/vms" -mindepth 2 -maxdepth 2 -name guest.conf \
        -type f -size -256k -printf '\n# %P\n' -exec cat {} ';'
done < <(sed -n 's/^ *"mount_point": "\(.*\)",\?$/\1/p' cluster/status.json | sort -u)

echo "report: logs" >&2
take logs/events.jsonl tail -n $LOG_LINES "$state/events.jsonl"
take logs/journal.txt journalctl -q --no-pager -n $LOG_LINES -t botellad -t mount.botella \
    -t botella-web -t botella -t corosync
take logs/kernel.txt sh -c "dmesg | tail -n $LOG_LINES"

take system/uname.txt uname -a
take system/os-release cat /etc/os-release
take system/packages.txt dpkg-query -W 'botella*' 'qemu*' 'corosync*' 'libiscsi*' 'multipath*'
take system/memory.txt cat /proc/meminfo
take system/cpu.txt lscpu
take system/addresses.txt ip -d address
take system/routes.txt ip route
take system/firewall.txt nft list ruleset
take system/block-devices.txt lsblk
take system/multipath.txt multipath -ll

tar -C "$work" -cz botella-report
