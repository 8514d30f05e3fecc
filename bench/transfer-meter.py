#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a command, and prints as JSON what the threads of QEMU and botella-relay used meanwhile."""

import json
import subprocess
import sys
import time
from pathlib import Path

PROGRAMS = ("qemu-system-x86", "botella-relay")
PERIOD_S = 0.05  # the last moments of a thread that exits are missed


def sample() -> dict[str, float]:
    """Returns the CPU seconds of each thread."""
    seconds = {}
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if (process / "comm").read_text().strip() in PROGRAMS:
                for thread in (process / "task").iterdir():
                    seconds[thread.name] = int((thread / "schedstat").read_text().split()[0]) / 1e9
        except OSError:
            continue  # it has just exited
    return seconds


def main() -> int:
    before = sample()
    last = dict(before)
    began = time.monotonic()
    with subprocess.Popen(sys.argv[1:], stdout=sys.stderr) as command:
        while command.poll() is None:
            time.sleep(PERIOD_S)
            last.update(sample())

    used = [seconds - before.get(thread, 0) for thread, seconds in last.items()]
    print(json.dumps({"busiest_s": max(used), "all_s": sum(used),
                      "wall_s": time.monotonic() - began}))
    return command.returncode


if __name__ == "__main__":
    sys.exit(main())
