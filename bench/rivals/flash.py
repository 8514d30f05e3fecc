# SPDX-License-Identifier: GPL-2.0-or-later
"""flash.py FOLDER ROUNDS PATTERN: guests' disks on a fast LUN.  The stacks take turns."""
import os
import shutil
import sys
from fnmatch import fnmatch
from pathlib import Path
from typing import Callable, ContextManager, Iterator

from flash_meter import Figures, held_ns, load
from flash_stacks import Mount, Peers, Served, Volume
from loads import report

DISK_MIB, SMALL_MIB = 512, 16
LARGE, SMALL, ONE = range(4), range(4, 104), range(1)
LOADS = {
    "4 KiB read, depth 1": "-d 1", "4 KiB read, depth 4": "-d 4", "4 KiB read, depth 32": "-d 32",
    "4 KiB rewrite, depth 4": "-w -d 4", "4 KiB rewrite, depth 32": "-w -d 32",
    "1 MiB read, depth 8": "-q -b 1048576 -d 8", "1 MiB rewrite, depth 8": "-w -q -b 1048576 -d 8"}
SECONDS = "-t 1"
SCATTERED = f"-w -s 7 -n {DISK_MIB * 16}"  # 4 KiB into each 64 KiB, in random order

Rows = Iterator[tuple[str, str, float, float]]  # what, stack, value, requests a second
Stacks = dict[str, Callable[[], ContextManager[Served]]]


def in_turns(stacks: Stacks, options: str) -> dict[str, Figures]:
    figures = {}
    for name, serve in stacks.items():
        with serve() as served:
            figures[name] = load(served, options)
    return figures


def to_raw(what: str, figures: dict[str, Figures]) -> Rows:
    for name, own in figures.items():
        yield f"{what}: rate to raw", name, own.iops / figures["raw"].iops, own.iops


def rates(volume: Volume, peers: Peers) -> Rows:
    with volume.mounted() as mount:
        stacks: Stacks = {"raw": lambda: peers.raw(1, DISK_MIB),
                          "mount": lambda: mount.by_qemu(ONE),
                          "vhost-user": lambda: mount.by_vhost(ONE)}
        for what, options in LOADS.items():
            yield from to_raw(what, in_turns(stacks, f"{options} {SECONDS}"))


def cpu(volume: Volume, peers: Peers) -> Rows:
    """Without polling, which would count waiting as work."""
    with volume.mounted(BOTELLA_NO_POLLING="1") as mount:
        stacks: Stacks = {"raw": lambda: peers.raw(1, DISK_MIB, polls=False),
                          "mount": lambda: mount.by_qemu(ONE, polls=False),
                          "vhost-user": lambda: mount.by_vhost(ONE)}
        for what in (what for what in LOADS if what.endswith(("32", "8"))):
            figures = in_turns(stacks, f"{LOADS[what]} {SECONDS}")
            for name, own in figures.items():
                yield f"{what}: CPU to raw", name, own.cpu_us / figures["raw"].cpu_us, own.iops
                yield f"{what}: CPU microseconds", name, own.cpu_us, own.iops
            share = figures["mount"].server_us
            yield f"{what}: CPU microseconds", "mount, our part", share, figures["mount"].iops


def many(volume: Volume, peers: Peers) -> Rows:
    with volume.mounted("data-threads=4", BOTELLA_NO_POLLING="1") as mount:
        for disks, mib, depth in (LARGE, DISK_MIB, 32), (SMALL, SMALL_MIB, 4):
            what = f"{len(disks)} disks, 4 KiB, 70 % reads, depth {depth}"
            figures = in_turns({"raw": lambda: peers.raw(len(disks), mib, polls=False),
                                "mount": lambda: mount.by_qemu(disks, polls=False),
                                "vhost-user": lambda: mount.by_vhost(disks)},
                               f"-m 70 -d {depth} -t 2")
            yield from to_raw(what, figures)
            for name in "mount", "vhost-user":
                own = figures[name]
                yield f"{what}: busiest of four threads", name, own.busiest, own.iops


def locks(volume: Volume, peers: Peers) -> Rows:
    """The inverse of a mutex's share is the number of threads that it lets work.

    The disks are under a snapshot and fragmented, so that lookups need the metadata cache."""
    table = volume.work / "locks"
    meter = {"LD_PRELOAD": str(shutil.which("lock-meter.so")), "LOCK_METER": str(table)}
    with volume.mounted("data-threads=4", BOTELLA_NO_POLLING="1", **meter) as mount:
        table = table.with_suffix(f".{mount.pid}")
        for disk in LARGE:
            mount.snapshot(disk, "second")
        with mount.by_vhost(LARGE) as served:
            load(served, f"-d 32 {SCATTERED}")

        stacks: Stacks = {"mount": lambda: mount.by_qemu(LARGE, polls=False),
                          "vhost-user": lambda: mount.by_vhost(LARGE)}
        for name, serve in stacks.items():
            with serve() as served:
                before = held_ns(table)
                own = load(served, "-d 32 -t 2")
            held_us = [(ns - before.get(lock, 0)) / own.requests / 1e3
                       for lock, ns in held_ns(table).items()]
            what = "4 fragmented disks, 4 KiB read, depth 32"
            yield f"{what}: microseconds under the busiest mutex", name, max(held_us), own.iops
            yield f"{what}: that mutex's share", name, max(held_us) / own.server_us, own.iops


def snapshots(volume: Volume, peers: Peers) -> Rows:
    """Comes after the parts that need the large disks in one piece."""
    with volume.mounted() as mount:
        for disk in LARGE:
            mount.snapshot(disk, "first")
        for n, depth in enumerate((4, 32)):
            figures = in_turns({"raw": lambda: peers.raw(1, DISK_MIB),
                                "qcow2": lambda: peers.overlay(DISK_MIB),
                                "mount": lambda: mount.by_qemu(LARGE[2 * n:2 * n + 1]),
                                "vhost-user": lambda: mount.by_vhost(LARGE[2 * n + 1:2 * n + 2])},
                               f"-d {depth} {SCATTERED}")
            yield from to_raw(f"4 KiB write after a snapshot, depth {depth}", figures)


def rate_of(mount: Mount, stack: str, disk: int, options: str) -> float:
    disks = range(disk, disk + 1)
    with mount.by_qemu(disks) if stack == "mount" else mount.by_vhost(disks) as served:
        return load(served, options).iops


def to_baseline(volumes: dict[str, Volume], turn: int) -> Rows:
    """Two builds take turns load by load, so that the machine's drift meets both alike."""
    for volume in volumes.values():
        volume.format()
    with volumes["own"].mounted() as own, volumes["baseline"].mounted() as baseline:
        mounts = [own, baseline] if turn % 2 else [baseline, own]
        for mount in mounts:
            mount.create(range(3), DISK_MIB)
            mount.snapshot(1, "first")
            mount.snapshot(2, "first")

        loads = {what: (0, 0, f"{options} {SECONDS}") for what, options in LOADS.items()}
        loads["4 KiB write after a snapshot, depth 32"] = 1, 2, f"-d 32 {SCATTERED}"
        for what, (qemu_disk, vhost_disk, options) in loads.items():
            for name, disk in ("mount", qemu_disk), ("vhost-user", vhost_disk):
                iops = {mount: rate_of(mount, name, disk, options) for mount in mounts}
                yield f"{what}: rate to the baseline", name, iops[own] / iops[baseline], iops[own]


def compare_builds(work: Path, rounds: int, build: str) -> None:
    volumes = {"own": Volume(work / "own"), "baseline": Volume(work / "baseline", build)}
    for turn in range(rounds):
        for what, stack, value, iops in to_baseline(volumes, turn):
            report(what, stack, turn, value, iops=iops)


def main() -> None:
    work, rounds, pattern = Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
    if os.environ.get("BENCH_BASELINE"):
        compare_builds(work, rounds, os.environ["BENCH_BASELINE"])
        return

    parts = [part for part in (rates, cpu, many, snapshots, locks)
             if fnmatch(part.__name__, pattern)]
    volume, peers = Volume(work), Peers(work, len(LARGE) * DISK_MIB)

    for turn in range(rounds):
        volume.format()
        with volume.mounted() as mount:
            mount.create(LARGE, DISK_MIB)
            mount.create(SMALL if many in parts else range(0), SMALL_MIB)

        for part in parts:
            for what, stack, value, iops in part(volume, peers):
                report(what, stack, turn, value, iops=iops)


if __name__ == "__main__":
    main()
