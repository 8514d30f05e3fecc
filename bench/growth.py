# SPDX-License-Identifier: GPL-2.0-or-later
"""Loads for growth.sh.  AT, STEP and LENGTH are in KiB.

Usage: growth.py write FILE AT STEP COUNT LENGTH    writes random data
       growth.py allocate FILE AT STEP COUNT LENGTH
       growth.py wait FILE AT COMMAND...            prints the longest first write during COMMAND
       growth.py cpu PID                            prints its CPU time in nanoseconds
"""
import ctypes
import mmap
import os
import subprocess
import sys
import time


def stripes(fd: int, writes: bool, at: int, step: int, count: int, length: int) -> None:
    data = mmap.mmap(-1, length << 10)
    for kib in range(at, at + step * count, step):
        if writes:
            data[:] = os.urandom(len(data))
            os.pwrite(fd, data, kib << 10)
        else:
            os.posix_fallocate(fd, kib << 10, len(data))
    os.fsync(fd)


def longest_write_ms(fd: int, at: int, command: list[str]) -> float:
    """Goes on for a moment after the command, which may have left work in the background."""
    data = mmap.mmap(-1, 4096)
    os.pwrite(fd, data, at << 10)  # loads this part of the map
    longest, left = 0.0, 40
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        while left:
            at += 64
            began = time.monotonic()
            os.pwrite(fd, data, at << 10)
            longest = max(longest, time.monotonic() - began)
            time.sleep(0.002)
            left -= process.poll() is not None
    if process.returncode:
        sys.exit(f"{' '.join(command)} has failed")
    return longest * 1000


def cpu_ns(pid: int) -> int:
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        sys.exit(f"there is no process {pid}")
    return time.clock_gettime_ns(clock.value)


def main(verb: str, path: str, *rest: str) -> None:
    if verb == "cpu":
        print(cpu_ns(int(path)))
        return
    fd = os.open(path, os.O_RDWR | os.O_DIRECT)
    if verb == "wait":
        print(longest_write_ms(fd, int(rest[0]), list(rest[1:])))
    else:
        stripes(fd, verb == "write", *map(int, rest))


main(*sys.argv[1:])
