# SPDX-License-Identifier: GPL-2.0-or-later
"""Drives a lab of two sites with random commands, and compares it with a model after each step.
A failing sequence is printed as a shell script.  See docs/internals/model-test.md."""
import argparse
import math
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import checks
from lab import DATA, STATE, Lab
from mixed import MIXED, Mixed
from operations import OPERATIONS
from script import HELPERS, Mismatch
from sequence import Sequence, Totals

STEPS = 400
SEEDS_PER_LAB = 1000
KINDS = {"model": [*OPERATIONS], "faults": MIXED}
NAMES = [name for kind in KINDS.values() for name in kind]
CHECKS = [*checks.CHECKS, *checks.SITE_CHECKS]


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a positive whole number")
    return int(text)


def family(noun: str) -> set[str]:
    return {name for name in NAMES if name.startswith(f"{noun}-")}


def names(text: str) -> set[str]:
    found = set()
    for name in text.split(","):
        if name not in NAMES and name not in CHECKS and not family(name):
            raise argparse.ArgumentTypeError(f"{name} is neither an operation nor a check")
        found |= {name} if name in NAMES or name in CHECKS else family(name)
    return found


def weights(text: str) -> dict[str, int]:
    pairs = [item.partition("=") for item in text.split(",")]
    return {name: positive(number) for key, _, number in pairs for name in names(key)}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./setup model", description=__doc__, allow_abbrev=False,
        epilog=f"Operations: {', '.join(NAMES)}. Checks: {', '.join(CHECKS)}. "
               "Exit status: 0 passed, 1 failed, 2 usage, 3 not root.")
    add = parser.add_argument
    add("--seed", type=positive, metavar="N", default=random.randrange(1, 1 << 31),
        help="the first seed (default: random)")
    add("--steps", type=positive, metavar="N", default=STEPS,
        help=f"the length of a sequence (default: {STEPS})")
    add("--minutes", type=positive, metavar="N",
        help="run sequences for this long, each in a new lab with the next seed")
    add("--build", type=Path, metavar="DIR", default=HELPERS.parents[2] / "build",
        help="test the programs in this build directory, which may be of another release")
    add("--array", choices=("file", "tgt"), default="file",
        help="the LUNs: shared files (the default), or iSCSI with RESERVE(6), which is slower")
    add("--without", type=names, metavar="NAME,...", default=set(),
        help="leave out these operations and checks, to look past a known fault; "
             "site stands for all of site-*")
    add("--only", type=names, metavar="NAME,...", default=set(NAMES),
        help="use only these operations")
    add("--weights", type=weights, metavar="NAME=N,...", default={},
        help="have these operations N times in the deck")
    add("--faults", action="store_const", dest="kind", const="faults", default="model",
        help="mix the operations fault-*, work-* and member-* instead, and check progress, "
             "alarms and retention; a step is then a round of several")
    add("--labs", type=positive, metavar="N", default=1,
        help="run this many labs side by side, with different seeds")
    add("--keep-going", action="store_true", help="with --minutes: continue after a failure")
    add("--only-check", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if not options.only_check and not (options.build / "daemon/botellad").exists():
        parser.error(f"{options.build} has no daemon/botellad: name a build directory")
    if options.kind != "model" and not options.only & set(KINDS[options.kind]) - options.without:
        parser.error("--faults needs one of the operations fault-*, work-* or member-*")
    return options


def say(text: str) -> None:
    print(f"model: {text}", flush=True)


def report(lab: Lab, seed: int, steps: int, mismatch: Mismatch) -> None:
    lab.script.comment(str(mismatch))
    lab.script.add(*mismatch.lines)
    directory = Path(tempfile.mkdtemp(prefix=f"botella-model-{seed}."))
    (directory / "replay.sh").write_text(lab.script.text())
    (directory / "replay.sh").chmod(0o755)
    lab.save_logs(directory)
    print(lab.script.text())
    say(f"FAILED: seed {seed}, step {steps}: {mismatch}")
    say(f"the script above is {directory}/replay.sh; the hosts' logs are beside it")


def run_sequence(options: argparse.Namespace, seed: int, deadline: float, totals: Totals) -> bool:
    up = f"{options.kind}_up"
    lab = Lab(options.build.resolve(), options.array, up)
    sequence: Sequence | Mixed | None = None
    lab.helper("lab_in_use", record=False)
    say(f"seed {seed}: starting the lab")
    try:
        lab.helper(up, os.getpid(), record=False)
        without = options.without | (set(NAMES) - options.only)
        if lab.query("h1", "site", "sync", "--help").status:  # a release before 0.3.0
            without |= family("site") | family("file") | {"cluster-config"}
        kind = Mixed if options.kind == "faults" else Sequence
        sequence = kind(lab, seed, options.weights, without, totals)
        sequence.step()
        while sequence.steps < options.steps and time.monotonic() < deadline:
            sequence.step()
            if sequence.steps % 50 == 0 or options.kind != "model":
                say(f"seed {seed}: step {sequence.steps}")
        sequence.finish()
        say(f"seed {seed}: passed {sequence.steps} steps")
        return True
    except Mismatch as mismatch:
        report(lab, seed, sequence.steps if sequence else 0, mismatch)
        return False
    finally:
        lab.helper("model_down", record=False)


def check_totals(totals: Totals, kind: str) -> bool:
    """Refusals alone prove nothing, so an operation that is tried ten times must succeed once."""
    print(f"{'OPERATION':20} {'SUCCEEDED':>9} {'REFUSED':>8}")
    for name in KINDS[kind]:
        print(f"{name:20} {totals[name, True]:9} {totals[name, False]:8}")
    futile = [name for name in NAMES if totals[name, False] >= 10 and not totals[name, True]]
    if futile:
        say(f"FAILED: always refused: {', '.join(futile)}")
    return not futile and any(succeeded for _, succeeded in totals)


def run_labs(options: argparse.Namespace) -> int:
    """Each lab is a run of this program, with its own folders."""
    runs = []
    for number in range(options.labs):
        seed = options.seed + number * SEEDS_PER_LAB
        runs.append(subprocess.Popen(
            [sys.executable, "-B", *sys.argv, "--labs", "1", "--seed", str(seed)],
            env=dict(os.environ, LAB_DIR=f"{STATE}-{number}", LAB_DATA=f"{DATA}-{number}")))
    try:
        return max([run.wait() for run in runs])
    except KeyboardInterrupt:
        for run in runs:
            run.terminate()
            run.wait()
        return 1


def main() -> int:
    options = parse_arguments()
    if os.geteuid() != 0:
        print("model: the lab needs root: sudo ./setup model", file=sys.stderr)
        return 3
    if options.only_check:
        return 0
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if options.labs > 1:
        return run_labs(options)

    began, totals, results = time.monotonic(), Totals(), []
    deadline = began + 60 * (options.minutes or math.inf)
    try:
        while time.monotonic() < deadline and (all(results) or options.keep_going):
            results.append(run_sequence(options, options.seed + len(results), deadline, totals))
            if not options.minutes:
                break
    except (KeyboardInterrupt, Mismatch) as error:
        say(str(error) or "interrupted")
        results.append(False)
    meaningful = check_totals(totals, options.kind)
    if options.kind == "faults":
        say(f"{sum(totals[name, True] for name in family('fault'))} faults")
    say(f"{sum(results)} of {len(results)} sequences passed in {time.monotonic() - began:.0f} s")
    return 0 if all(results) and meaningful else 1


if __name__ == "__main__":
    sys.exit(main())
