# SPDX-License-Identifier: GPL-2.0-or-later
"""Counts LUN commands, and their longest sequential chain, in a log of the trace filter.

Reads lines "NAME BEGIN_NS END_NS HOST[,HOST]" and prints a JSON object for each.  Only the order
of the time stamps counts.  The log does not say which command waited for which, so the chain is an
upper bound: independent commands that happen not to overlap lengthen it.
"""
import argparse
import json
import sys
from pathlib import Path
from typing import NamedTuple

MIB = 1 << 20
BLOCK = 4096
# vmfs/format/format.h
SUPER0, STATES, BEATS, SCRATCH, SUPER1 = 1 * MIB, 2 * MIB, 3 * MIB, 5 * MIB, 6 * MIB
LOGBOOKS = range(SUPER1 + MIB // 4, SUPER1 + MIB // 2)
ROOTS, VOLUME_BLOCK = 4 * MIB, 7 * MIB + BLOCK
GROUP_HEAD = 3 * BLOCK


class Command(NamedTuple):
    start: int
    end: int
    host: str
    op: str
    offset: int
    length: int


def is_background(c: Command) -> bool:
    """Heartbeat blocks, the test of compare-and-write after a fence, and the free-space survey."""
    return c.offset // MIB * MIB in (BEATS, SCRATCH) or (c.op, c.length) == ("read", GROUP_HEAD)


def foreground(commands: list[Command]) -> list[Command]:
    """A heartbeat writes its block and reads all slots, then the keys and the reservation."""
    rest = []
    due: set[tuple[str, str]] = set()
    for c in sorted(commands):
        if c.offset == STATES and c.length > BLOCK:
            due |= {(c.host, "pr-read-keys"), (c.host, "pr-read-reservation")}
        elif (c.host, c.op) in due:
            due.remove((c.host, c.op))
        elif not is_background(c):
            rest.append(c)
    return rest


def without_watch(commands: list[Command]) -> list[Command]:
    """Every 5 s a mount reads the GPT, its superblocks, volume block and slot roots at once."""
    end = max((c.offset for c in commands), default=0)
    places = (0, SUPER0, SUPER1, end, VOLUME_BLOCK, ROOTS)
    looks = [c for c in commands if (c.op, c.offset) == ("read", 0)]
    return [c for c in commands if c.op != "read" or c.offset not in places or not any(
        look.host == c.host and look.start <= c.end and c.start <= look.end for look in looks)]


def without_superblocks(commands: list[Command]) -> list[Command]:
    """A mount reads the three copies every 5 s.  The third is at the end of the LUN."""
    copies = (SUPER0, SUPER1, max((c.offset for c in commands), default=0))
    return [c for c in commands if (c.op, c.length) != ("read", BLOCK) or c.offset not in copies]


def without_visits(commands: list[Command]) -> list[Command]:
    """Every 10 s a mount reads the logbooks and writes its own.  Other reads of them count."""
    rest = []
    visiting: set[str] = set()
    for c in reversed(commands):
        if c.offset in LOGBOOKS and c.op == "write":
            visiting.add(c.host)
        elif c.offset in LOGBOOKS and c.host in visiting:
            visiting.remove(c.host)
        else:
            rest.append(c)
    return rest[::-1]


def read_trace(path: Path) -> list[Command]:
    rows = (line.split() for line in path.read_text().split("\n")[:-1])
    return foreground(
        [Command(int(r[0]), int(r[1]), r[2], r[3], int(r[4]), int(r[5])) for r in rows])


def longest_chain(commands: list[Command]) -> list[Command]:
    """The most commands of which each was sent after the previous one had completed."""
    chain: list[Command] = []
    for c in sorted(commands, key=lambda c: c.end):
        if not chain or c.start >= chain[-1].end:
            chain.append(c)
    return chain


def listing(commands: list[Command], chain: list[Command], begin: int) -> str:
    return "".join(f"{'*' if c in chain else ' '} {(c.start - begin) / 1e6:7.1f} "
                   f"{c.host} {c.op} {c.offset // BLOCK} {c.length}\n" for c in commands)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("trace", type=Path)
    parser.add_argument("--keep", type=Path, help="list each operation's commands in this folder")
    args = parser.parse_args()
    trace = without_watch(without_visits(read_trace(args.trace)))
    for number, line in enumerate(sys.stdin):
        name, begin, end, hosts = line.split()
        recovers = name.startswith("failover")  # which reads the superblock itself
        commands = [c for c in (trace if recovers else without_superblocks(trace))
                    if int(begin) < c.end <= int(end) and c.host in hosts.split(",")]
        chain = longest_chain(commands)
        print(json.dumps({"what": name, "commands": len(commands), "chain": len(chain),
                          "caws": sum(c.op == "caw" for c in commands),
                          "ms": (int(end) - int(begin)) / 1e6}))
        if args.keep:
            args.keep.mkdir(parents=True, exist_ok=True)
            (args.keep / f"{number:02}-{name}").write_text(listing(commands, chain, int(begin)))


if __name__ == "__main__":
    main()
