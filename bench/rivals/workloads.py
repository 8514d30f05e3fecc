# SPDX-License-Identifier: GPL-2.0-or-later
"""workloads.py SOURCE ROUNDS PATTERN PEERS: replays the matching traces on native stacks."""
import gzip
import sys
from pathlib import Path

from loads import MIB, Request, fill, play, report
from native import NATIVE, NativeBaseline, NativeOneCopy, started
from stacks import Stack

DISK_MIB = 1536
STACKS: dict[str, type[Stack]] = {**NATIVE, "one-copy": NativeOneCopy, "baseline": NativeBaseline}


def read(path: Path) -> list[Request]:
    lines = map(str.split, gzip.decompress(path.read_bytes()).decode().splitlines())
    return [Request(kind, int(sector) * 512, int(sectors) * 512, int(pieces), int(span))
            for kind, sector, sectors, pieces, span in lines]


def mibs(trace: list[Request], kinds: str) -> list[int]:
    return sorted({n for r in trace if r.kind in kinds
                   for n in range(r.offset // MIB, (r.offset + r.size - 1) // MIB + 1)})


def replay(name: str, source: str, trace: list[Request]) -> dict[str, float]:
    """A thin disk has data only where the trace reads; a snapshot also where it writes."""
    with started(STACKS[name], source, DISK_MIB) as stack:
        fill(stack, mibs(trace, "R"))
        thin = play(stack, trace, 64)["iops"]
        fill(stack, mibs(trace, "RW"))
        stack.snapshot(1)
        return {"thin": thin, "under a snapshot": play(stack, trace, 64)["iops"]}


def main() -> None:
    source, rounds, pattern, peers = sys.argv[1:]
    names = ["botella", *peers.split()]
    for turn in range(int(rounds)):
        names.reverse()  # so that none always runs first
        for path in sorted(Path(__file__).parents[1].glob(f"traces/{pattern}.trace.gz")):
            rates = {name: replay(name, source, read(path)) for name in names}
            for state, rate in rates.pop("botella").items():
                for name, other in rates.items():
                    report(f"{path.name.partition('.')[0]}, {state}", f"to {name}", turn,
                           rate / other[state], iops=rate)


if __name__ == "__main__":
    main()
