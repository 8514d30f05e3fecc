# SPDX-License-Identifier: GPL-2.0-or-later
"""main.py STACK CACHE SOURCE SNAPSHOTS: measures one stack, and prints each row and its figures."""
import json
import sys
import time
from typing import Any, Callable

from hosts import Array, Host
from stacks import DISK_MIB, SOCKET, STACKS, Raw, Stack

REQUESTS = DISK_MIB * 16  # one for each 64 KiB


def report(what: str, value: float, **figures: float) -> None:
    print(what, json.dumps({"value": value, **figures}), sep="\t", flush=True)


def load(stack: Raw, options: str) -> Any:
    return json.loads(stack.run(f"vhost-load -d 4 {options} {SOCKET}"))


def per_request(stack: Raw, before: tuple[int, int]) -> dict[str, float]:
    commands, kib = stack.array.counts()
    return {"commands": (commands - before[0]) / REQUESTS, "kib": (kib - before[1]) / REQUESTS}


def scatter(stack: Raw, what: str, options: str) -> None:
    before = stack.array.counts()
    iops = load(stack, f"{options} -n {REQUESTS}")["iops"]
    report(f"{what}, IOPS", iops, **per_request(stack, before))


def seconds_of(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def start_writer(stack: Stack) -> None:
    """For ten seconds at most, as QEMU's block-commit may never catch up with it."""
    stack.run(f"vhost-load -w -d 1 -t 10 {SOCKET} >/run/writer 2>&1 & echo $! >/run/writer.pid")
    time.sleep(1)


def under_load(stack: Stack, what: str, action: Callable[[], None]) -> None:
    start_writer(stack)
    report(f"{what} under load, s", seconds_of(action))
    time.sleep(1)
    stack.run("pkill -F /run/writer.pid || true")
    figures = json.loads(stack.hosts[0].wait("grep iops /run/writer"))
    report(f"{what}, longest write, ms", figures["max_us"] / 1e3)


def measure(stack: Stack, snapshots: int) -> None:
    scatter(stack, "first write", "-w -s 1")
    load(stack, f"-w -q -b {1 << 20} -n {DISK_MIB}")
    stack.settle()
    scatter(stack, "rewrite", "-w -s 2")
    used = stack.used_mib()

    under_load(stack, "create a snapshot", lambda: stack.snapshot(1))
    stack.delete()
    stack.snapshot(1)
    scatter(stack, "write after a snapshot", "-w -s 3")
    before, began = stack.array.counts(), time.monotonic()
    under_load(stack, "delete a snapshot", stack.delete)
    stack.settle()
    report("delete a snapshot, until settled, s", time.monotonic() - began - 2,
           **per_request(stack, before))

    for number in range(1, snapshots + 1):
        stack.snapshot(number)
        load(stack, f"-w -q -s {32 * number} -n 16")  # in one MiB
    stack.settle()
    scatter(stack, f"read under {snapshots} snapshots", "-s 4")
    report(f"space of {snapshots} snapshots, MiB", stack.used_mib() - used)

    if stack.host_count > 1:
        start_writer(stack)
        stack.hosts[0].kill()
        report("host's death to another's write, s",
               seconds_of(lambda: stack.hosts[1].wait(stack.take_over(), 300)))


def main() -> None:
    name, cache, source, snapshots = sys.argv[1:]
    array = Array(source)
    hosts = [Host(number + 1, cache, array) for number in range(STACKS[name].host_count)]
    try:
        for host in hosts:
            host.wait("true")
        stack = STACKS[name](array, hosts)
        if isinstance(stack, Stack):
            measure(stack, int(snapshots))
        else:
            scatter(stack, "rewrite", "-w -s 2")
    except (OSError, ValueError) as error:
        for host in hosts:
            host.console.seek(0)
            print(f"{host.name}:\n", *host.console.readlines()[-12:], file=sys.stderr)
        sys.exit(f"rivals: {error}")
    finally:
        for host in hosts:
            host.kill()


if __name__ == "__main__":
    main()
