#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Benchmarks: ./setup bench --help
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd)
arguments=("$@")
names=()
BENCH_DATA=${BENCH_DIR:-/var/tmp}
rounds='' seconds=2 size_mib=1024 quick=0 json='' picture='' profile=fast kills=5
baseline='' cross_check=0

usage() {
    cat <<'HELP'
Usage: ./setup bench [NAME...] [--rounds N] [--quick] [--json FILE] [--picture FILE]

Measures Botella beside what it stands on and beside others, all in one run, in turns; the figures are medians of the rounds,
the ratios are medians of ratios within a round. Run it on a machine that does nothing else.

  headline  4 KiB I/O, with a control and the strongest peer; five rounds in under 5 minutes
            (only when named)
  flash     guests' disks on a fast LUN, through the mount and by vhost-user, beside QEMU on the raw LUN and on qcow2: rates, CPU
            time, and the busiest thread and mutex; needs 9 GiB, five rounds (only when named)
  copy      cp onto a volume and small buffered writes, beside ext4 (only when named)
  remote    reading a busy disk's snapshot from another host, and on its own (only when named)
  memory    memory of mount.botella with 64 busy disks of guests (only when named)
  data      a mounted volume beside the raw LUN, qemu-storage-daemon (FUSE, NBD), libfuse's passthrough and an empty FUSE daemon
  locks     taking and giving back locks, alone and with 2, 4 and 8 hosts, beside a bare compare-and-write and sanlock; how long
            sanlock waits for a dead host (3 minutes, not with --quick)
  workloads block traces of boot, package installation, pgbench, mkfs and fstrim, beside qcow2 and raw; misaligned writes,
            discards, noisy neighbours and snapshot cycles; five rounds (only when named)
  lasting   first writes over 2 GiB with all background work, a minute of snapshot cycles, and another disk's latency while
            space is freed; needs 8 GiB, one round (only when named)
  paths     two rate-limited iSCSI paths beside one; CPU time of the busiest thread with four (only when named)
  rivals    on one LUN: Botella, qcow2 on LVM, qcow2 on GFS2, OCFS2 and LVM-thin; five rounds (only when named)
  ageing    sequential reads of a disk after 1000 cycles of snapshot, random writes and deletion (only when named)
  growth    the cost of backups, replication, writes and fsck at ten times the disk size, fragmentation, allocated space,
            snapshots and restore points (only when named).  The base guest has a thin disk of
            1 TiB with 400 written and 2,000 preallocated extents, 5 snapshots and 5 restore
            points.  Each guest has a volume of 64 TiB in memory, which is mounted again before a
            measurement, and gets 16 scattered changes of 64 KiB.  The longest write is that of a
            stream of 4 KiB first writes, while each LUN read takes 1 ms more (except in a move)
  snapshots taking and deleting one of 1 TiB
  files     making, looking at and deleting files, beside fuse2fs; a second host lists them; fsck; memory
  guest     disks of a guest, through the mount and past it, beside a raw file and qcow2
  scale     1 to 64 disks at once, a disk in a million pieces, 64 hosts on one LUN
  format    mkfs and mount of 64 TiB, replay of a journal
  control   list and status with 1, 64 and 640 guests on 9 hosts; idle LUN reads; memory of botellad (only when named)
  templates 64 guests from a template, beside 64 clones (only when named)
  cutover   a warm import, by size of disk and last delta (only when named)
  vsphere   an import by HTTPS, beside curl (only when named)
  import    a VMware guest, beside qemu-img convert (only when named)
  backup    backup and restore, beside restic, borg and qemu-img (only when named)
  drill     the drill of a backup, with ten times the data (only when named)
  scrub     the latency of a guest while its data is scrubbed; five rounds (only when named)
  sites     replication to a second site, beside rsync; 64 guests for 20 minutes; a failover (only when named)
  console   the browser console with 200 and 2000 guests: its first page, and a change on screen (only when named)
  migration downtime of 30 live migrations, beside bare QEMU (only when named)
  suspend   the pause of a snapshot with memory, beside QEMU's savevm; suspend and resume (only when named)
  handover  downtime of a plain QEMU's migration between standalone mounts, beside a local file (only when named)
  transfer  CPU time per GiB of a migration, beside QEMU's own TLS; an evacuation's use of a link (only when named)
  balance   load balancing of 64 simulated hosts, beside none and a greedy policy (only when named)
  failover_many  the same as failover, with 64 guests running and 640 defined (only when named)
  controller  one of two portal groups falls silent: the pause of writes, and the failover of two hosts that die with it
            (only when named)
  trips     LUN commands and sequential round trips of start, stop, snapshot, migration and failover (only when named)
  web       memory of botella-web and failover time with 50 clients (only when named)
  failover  hosts that die in a lab, until their guest runs elsewhere (only when named)

Options:
  --rounds N   so many rounds (3)
  --quick      one short round with small files: shows that it runs, not how fast
  --profile P  failover: fast or safe (fast)
  --kills N    failover: so many hosts die (5)
  --baseline DIR  trips, workloads: also measure the build in DIR; flash: compare only with that build
  --cross-check   trips: also derive the round trips from the time that 10 ms more per command cost
  --json FILE  all figures as JSON ("-": there instead of tables)
  --picture FILE  data, rivals: their ratios as an SVG

Files are made below $BENCH_DIR (/var/tmp) and removed at the end.
HELP
}

while (($#)); do
    case $1 in
    --rounds) rounds=${2:-}; shift; [[ $rounds =~ ^[1-9][0-9]*$ ]] || { echo "bench: --rounds takes a number" >&2; exit 2; } ;;
    --quick) quick=1 seconds=1 size_mib=256 ;;
    --baseline) baseline=${2:-}; shift ;;
    --cross-check) cross_check=1 ;;
    --json) json=${2:-}; shift ;;
    --picture) picture=${2:-}; shift ;;
    -h | --help) usage; exit 0 ;;
    --profile) profile=${2:-}; shift; [[ $profile == fast || $profile == safe ]] || { echo "bench: --profile takes fast or safe" >&2; exit 2; } ;;
    --kills) kills=${2:-}; shift; [[ $kills =~ ^[1-9][0-9]*$ ]] || { echo "bench: --kills takes a number" >&2; exit 2; } ;;
    *)
        grep -qs "^bench_$1()" "$top/bench/$1.sh" || { echo "bench: what is $1? See ./setup bench --help" >&2; exit 2; }
        names+=("$1")
        ;;
    esac
    shift || { echo "bench: the last option wants a value" >&2; exit 2; }
done
((${#names[@]})) || names=(data guest locks snapshots files scale format)
rounds_given=$rounds
[[ -n $rounds ]] || rounds=$((quick ? 1 : 3))

[[ $(id -u) == 0 ]] || { echo "bench: it mounts file systems: run it as root" >&2; exit 1; }
# A mount namespace of its own: nobody else sees our mounts, none outlives us.  Nor do the rate limits of "paths".
namespaces=(--mount)
[[ " ${names[*]} " != *" paths "* ]] || namespaces+=(--net)
[[ -n ${BOTELLA_BENCH_MOUNTS:-} ]] || BOTELLA_BENCH_MOUNTS=1 exec unshare "${namespaces[@]}" --propagation private "$0" \
    "${arguments[@]}"

. "$top/bench/lib.sh"
[[ -z $baseline || -x $baseline/mount.botella ]] ||
    die "--baseline takes a build folder, but $baseline has no mount.botella"
export BENCH_BASELINE=${baseline:+$(realpath "$baseline")/}
for name in "${names[@]}"; do
    # shellcheck source=/dev/null
    . "$top/bench/$name.sh"
done
work_begin
for name in "${names[@]}"; do
    "bench_$name"
    [[ $json == - ]] || "show_$name"
    [[ -z $picture || $name != @(data|rivals) ]] || "picture_$name" "$picture"
done
figures() { for name in "${names[@]}"; do jq -c --arg name "$name" '{($name): .}' "$work/$name.json"; done | jq -s add; }
case $json in
'') ;;
-) figures ;;
*) figures >"$json" ;;
esac
