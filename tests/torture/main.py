# SPDX-License-Identifier: GPL-2.0-or-later
"""Three hosts write, snapshot, roll back, clone, back up and move disks on one small volume that
keeps filling up, while daemons and hosts are killed and the power is cut.  After each round, all
data is compared with a reference.  See docs/internals/torture.md."""
import argparse
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from cluster import Cluster
from reference import SECTOR, Failure
from rounds import Rounds

ROUNDS = 14


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a positive whole number")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./setup torture", description=__doc__, allow_abbrev=False,
        epilog="Exit status: 0 passed, 1 failed, 2 usage, 3 not root.")
    add = parser.add_argument
    add("--minutes", type=positive, metavar="N", default=10,
        help="begin no round after this time (default: 10)")
    add("--seed", type=positive, metavar="N", default=random.randrange(1, 1 << 31),
        help=f"the first seed (default: random); each has {ROUNDS} rounds on a new volume")
    add("--build", type=Path, metavar="DIR", default=Path(__file__).parents[2] / "build",
        help="test the programs in this build directory")
    add("--array", choices=("file", "lio"), default="file",
        help="use the LUNs as files (default), or over iSCSI from the Linux target")
    add("--once", action="store_true", help="run one round, with every kind of fault")
    add("--keep-going", action="store_true", help="after a failure, continue with the next seed")
    add("--only-check", action="store_true", help=argparse.SUPPRESS)
    return parser.parse_args()


def say(text: str) -> None:
    print(f"torture: {text}", flush=True)


def run_seed(options: argparse.Namespace, seed: int, deadline: float, totals: Counter) -> bool:
    directory = Path(tempfile.mkdtemp(prefix=f"botella-torture-{seed}."))
    block = 4096 if seed % 2 and options.array == "file" else SECTOR
    cluster = Cluster(options.build.resolve(), options.array, block, directory, totals)
    dice, number = random.Random(seed), 0
    cluster.helper("lab_in_use")
    say(f"seed {seed}: starting the lab, with sectors of {block} bytes")
    try:
        cluster.up(dice)
        rounds = Rounds(cluster, dice)
        if options.once:
            rounds.deck = [("kill_mount", "kill_botellad", "kill_host", "cut_power")]
        for number in range(1, ROUNDS + 1):
            rounds.run()
            say(f"seed {seed}: round {number} passed")
            if options.once or time.monotonic() > deadline:
                break
    except (Failure, OSError) as error:
        cluster.log(f"FAILED: {error}")
        say(f"FAILED: seed {seed}, round {number}: {error}")
        say(f"the steps, the hosts' logs and the LUNs are in {directory}")
        return False
    finally:
        cluster.down()
    shutil.rmtree(directory)
    return True


def main() -> int:
    options = parse_arguments()
    if os.geteuid() != 0:
        print("torture: the lab needs root: sudo ./setup torture", file=sys.stderr)
        return 3
    if options.only_check:
        return 0
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    began, totals, results = time.monotonic(), Counter(), []
    deadline = began + 60 * options.minutes
    try:
        while time.monotonic() < deadline and (all(results) or options.keep_going):
            results.append(run_seed(options, options.seed + len(results), deadline, totals))
            if options.once:
                break
    except (KeyboardInterrupt, Failure) as error:
        say(str(error) or "interrupted")
        results.append(False)
    for name, count in sorted(totals.items()):
        print(f"{count:10}  {name}")
    say(f"{sum(results)} of {len(results)} seeds passed in {time.monotonic() - began:.0f} s")
    return 0 if all(results) and totals["write"] and totals["compared disks"] else 1


if __name__ == "__main__":
    sys.exit(main())
