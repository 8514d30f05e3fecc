# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154 # the rig sets the shared variables
# What backups leave: snapshots and restore points on host a, and the runs of jobs.
need zstd openssl

snapshots() { a snapshot ls "$1" --json | jq -r '.[].snapshot | select(startswith("backup-"))'; }
has_snapshots() { [[ $(snapshots "$1" | wc -l) == "$2" ]]; }

# restores_as GUEST EXPECTED OPTION...: the first disk of a restore is the file EXPECTED.
restores_as() {
    expect 0 "restored to volume" a restore "$1" --as check "${@:3}"
    same_file "$dir/a/fast/vms/check/disk0.img" "$2"
    expect 0 "" a delete check --all --yes
}

# log_has HOST JOB FILTER: jq's filter holds for the array of runs.
log_has() { on "$1" job log "$2" --limit 200 --json | jq -e ".runs | $3"; }
