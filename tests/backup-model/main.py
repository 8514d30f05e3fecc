# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets jobs and people back up to shared targets, with damage, and restores every point that a view
claims.  See docs/internals/testing.md."""
import argparse
import json
import os
import subprocess
import sys
import threading
import time
from collections import Counter, defaultdict
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
SKIPPED = 77
SEEDS_FOR_ALL = 100  # so many must have had every kind of step, and these judgements
VITAL_JUDGEMENTS = [
    *(f"claim restored: {view}" for view in
      ("backup ls", "backup verify", "backup copy", "job show", "the report", "the checklist",
       "metrics")),
    "changed data is found, and the good copy stays",
    "changed data is repaired",
    "damaged point is listed as such",
    "expired point is gone",
    "live restore is completed",
    "new point restores after damage at the target",
    "spared a point of another owner",
    "spared the point of an unfinished live restore",
]


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a positive whole number")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./setup backup-model", description=__doc__, allow_abbrev=False,
        epilog=f"Exit status: 0 passed, 1 failed, 2 usage, 3 not root, {SKIPPED} no rig here.")
    add = parser.add_argument
    add("--seed", type=positive, metavar="N", default=1, help="the first seed (default: 1)")
    add("--seeds", type=positive, metavar="N", default=1, help="how many (default: 1)")
    add("--clusters", type=positive, metavar="N", default=len(os.sched_getaffinity(0)) + 1,
        help="share the seeds among so many clusters (default: one more than there are cores)")
    add("--build", type=Path, metavar="DIR", default=HERE.parents[1] / "build",
        help="test the programs in this build directory, which may be of another release")
    add("--only-check", action="store_true", help=argparse.SUPPRESS)

    options = parser.parse_args()
    if not options.only_check and not (options.build / "daemon/botellad").exists():
        parser.error(f"{options.build} has no daemon/botellad: name a build directory")
    return options


def say(text: str) -> None:
    print(f"backup-model: {text}", flush=True)


class Totals:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.passed = 0
        self.steps: Counter[str] = Counter()
        self.judgements: Counter[str] = Counter()
        self.faults: dict[str, list[int]] = defaultdict(list)  # the seeds, by kind

    def collect(self, cluster: subprocess.Popen) -> None:
        for line in cluster.stdout:
            with self.lock:
                self.add(json.loads(line))

    def add(self, verdict: dict[str, Any]) -> None:
        self.steps.update(verdict["steps"])
        self.judgements.update(verdict["judgements"])
        seed = verdict["seed"]
        if "fault" in verdict:
            self.faults[verdict["kind"]].append(seed)
            print(f"--- seed {seed}", *verdict["log"], sep="\n")
            say(f"FAILED: seed {seed}: {verdict['fault']}")
            say(f"repeat it with: sudo ./setup backup-model --seed {seed}")
            return

        self.passed += 1
        if self.passed % 25 == 0:
            say(f"{self.passed} seeds have passed")

    def show(self) -> None:
        for title, counts in ("STEP", self.steps), ("JUDGEMENT", self.judgements):
            print(f"\n{title:64} {'TIMES':>6}")
            for name, count in sorted(counts.items()):
                print(f"{name:64} {count:6}")

        print()
        for kind, seeds in sorted(self.faults.items()):
            say(f"FAILED: {kind}: seeds {' '.join(map(str, sorted(seeds)))}")

    def missing(self) -> list[str]:
        return ([name for name, count in self.steps.items() if not count] +
                [name for name in VITAL_JUDGEMENTS if not self.judgements[name]])


def start_cluster(build: Path, seeds: range) -> subprocess.Popen:
    """Each has a sandbox of its own, also inside that of a test."""
    command = [HERE.parent / "sandbox.sh", HERE / "cluster.sh", *map(str, seeds)]
    return subprocess.Popen(command, env=os.environ | {"builddir": str(build.resolve())},
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)


def main() -> int:
    options = parse_arguments()
    if os.geteuid() != 0:
        print("backup-model: the rig needs root: sudo ./setup backup-model", file=sys.stderr)
        return 3
    if options.only_check:
        return 0

    began, totals = time.monotonic(), Totals()
    seeds = range(options.seed, options.seed + options.seeds)
    count = min(options.clusters, len(seeds))
    shares = [seeds[n * len(seeds) // count:(n + 1) * len(seeds) // count] for n in range(count)]
    clusters = [start_cluster(options.build, share) for share in shares]
    readers = [threading.Thread(target=totals.collect, args=[each]) for each in clusters]
    for reader in readers:
        reader.start()
    for reader in readers:
        reader.join()

    statuses = {cluster.wait() for cluster in clusters}
    if statuses == {SKIPPED}:
        return SKIPPED

    totals.show()
    missing = totals.missing() if totals.passed >= SEEDS_FOR_ALL else []
    if missing:
        say(f"FAILED: never occurred: {', '.join(missing)}")
    if statuses != {0}:
        say("FAILED: a cluster has not ended cleanly; its logs are above")
    say(f"{totals.passed} of {len(seeds)} seeds passed in {time.monotonic() - began:.0f} s")
    return 0 if totals.passed == len(seeds) and statuses == {0} and not missing else 1


if __name__ == "__main__":
    sys.exit(main())
