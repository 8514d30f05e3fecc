# SPDX-License-Identifier: GPL-2.0-or-later
"""late_relay.py MARK DELAY ADDRESS TARGET:PORT...: a path to each target, from port 5001 on.

While the file MARK exists, the first write of LATE breaks its path on the host's side. That write
reaches the target DELAY seconds later, and MARK is renamed to MARK.delivered if the target answers.
"""
import asyncio
import contextlib
import functools
import os
import sys

LATE = b"late\n" * 32
MARK, DELAY, ADDRESS, *TARGETS = sys.argv[1:]
connections = {}  # of each (host, target)
broken = set()
tasks = set()


async def deliver_late(path, data, source, target, answered):
    broken.add(path)
    with contextlib.suppress(asyncio.TimeoutError):  # the rest of that write
        while more := await asyncio.wait_for(source.read(1 << 16), 0.1):
            data += more
    for host in connections.pop(path):
        host.close()
    await asyncio.sleep(float(DELAY))
    answered.clear()
    target.write(data)
    await answered.wait()
    os.rename(MARK, MARK + ".delivered")
    broken.clear()


async def until_mended(path):
    while path in broken:
        await asyncio.sleep(0.1)


async def to_target(path, source, target, answered):
    with contextlib.suppress(OSError):
        while data := await source.read(1 << 16):
            if LATE in data and not broken and os.path.exists(MARK):
                await deliver_late(path, data, source, target, answered)
                break
            target.write(data)
    await until_mended(path)  # the target must not notice
    target.close()


async def to_host(source, host, answered):
    with contextlib.suppress(OSError):
        while data := await source.read(1 << 16):
            answered.set()
            if not host.is_closing():
                host.write(data)
    host.close()


async def serve(address, source, host):
    path, answered = (host.get_extra_info("peername")[0], address), asyncio.Event()
    tasks.add(asyncio.current_task())
    with contextlib.closing(host), contextlib.suppress(OSError):
        # Closing it instead can make open-iscsi before 2.1.9 retry for ever (its issue 387).
        await until_mended(path)
        replies, target = await asyncio.open_connection(*address.split(":"))
        connections.setdefault(path, []).append(host)
        await asyncio.gather(to_target(path, source, target, answered),
                             to_host(replies, host, answered))


async def main():
    for port, address in enumerate(TARGETS, 5001):
        await asyncio.start_server(functools.partial(serve, address), ADDRESS, port)
    await asyncio.Future()


asyncio.run(main())
