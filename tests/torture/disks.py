# SPDX-License-Identifier: GPL-2.0-or-later
"""Two ways to write to a disk: through the mount, and as a vhost-user front end."""
import ctypes
import errno
import fcntl
import mmap
import os
import select
import socket
import struct
from contextlib import ExitStack
from pathlib import Path

from reference import MIB, SECTOR, Failure

LIBC = ctypes.CDLL(None, use_errno=True)
PUNCH_HOLE = 3
TIMEOUT_S = 120


class MountDisk:
    def __init__(self, stack: ExitStack, path: Path) -> None:
        self.fd = os.open(path, os.O_RDWR | os.O_DIRECT)
        stack.callback(os.close, self.fd)

    def write(self, offset: int, data: bytes) -> None:
        aligned, done = memoryview(mmap.mmap(-1, len(data))), 0
        aligned[:] = data
        while done < len(data):
            done += os.pwrite(self.fd, aligned[done:], offset + done)

    def discard(self, offset: int, length: int) -> None:
        if LIBC.fallocate(self.fd, PUNCH_HOLE, ctypes.c_int64(offset), ctypes.c_int64(length)):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))

    def flush(self) -> None:
        os.fdatasync(self.fd)


class VhostError(OSError):
    """virtio-blk gives no reason."""


class VhostDisk:
    """One request at a time.  Guest and front end both see the memory at address BASE."""
    BASE, RING, AVAIL, USED, HEADER, STATUS, DATA = MIB, 4, 256, 512, 1024, 2048, 4096
    SIZE = DATA + 4 * MIB
    FEATURES = 1 << 32 | 1 << 30 | 1 << 14 | 1 << 13 | 1 << 9  # with zeroing, discard and flush

    def __init__(self, stack: ExitStack, path: Path) -> None:
        self.socket = stack.enter_context(socket.socket(socket.AF_UNIX))
        self.socket.connect(str(path))
        memory = os.memfd_create("guest", os.MFD_ALLOW_SEALING | os.MFD_CLOEXEC)
        self.kick, self.call, self.count = os.eventfd(0), os.eventfd(0), 0
        for fd in memory, self.kick, self.call:
            stack.callback(os.close, fd)
        os.ftruncate(memory, self.SIZE)
        fcntl.fcntl(memory, fcntl.F_ADD_SEALS, fcntl.F_SEAL_SHRINK)
        self.memory, base = stack.enter_context(mmap.mmap(memory, self.SIZE)), self.BASE
        self.send(2, [self.FEATURES])  # SET_FEATURES
        self.send(5, [1, base, self.SIZE, base, 0], memory)  # SET_MEM_TABLE
        self.send(8, [self.RING << 32])  # SET_VRING_NUM
        self.send(10, [0])  # SET_VRING_BASE
        self.send(9, [0, base, base + self.USED, base + self.AVAIL, 0])  # SET_VRING_ADDR
        self.send(13, [0], self.call)  # SET_VRING_CALL
        self.send(12, [0], self.kick)  # SET_VRING_KICK
        self.send(18, [1 << 32])  # SET_VRING_ENABLE

    def send(self, call: int, words: list[int], *fds: int) -> None:
        message = struct.pack(f"<III{len(words)}Q", call, 1, 8 * len(words), *words)
        socket.send_fds(self.socket, [message], fds)

    def request(self, kind: int, offset: int, data: bytes) -> None:
        struct.pack_into("<QQ", self.memory, self.HEADER, kind, offset // SECTOR)
        self.memory[self.DATA:self.DATA + len(data)] = data
        self.memory[self.STATUS] = 0xff
        parts = (self.HEADER, 16, 1), (self.DATA, len(data), 1), (self.STATUS, 1, 2)
        for n, (at, length, flags) in enumerate(part for part in parts if part[1]):
            struct.pack_into("<QIHH", self.memory, 16 * n, self.BASE + at, length, flags, n + 1)
        self.count += 1
        self.memory[self.AVAIL + 2] = self.count  # one byte, so that the store is atomic
        os.eventfd_write(self.kick, 1)
        while self.memory[self.USED + 2] != self.count:
            ready = select.select([self.call, self.socket], [], [], TIMEOUT_S)[0]
            if not ready:
                raise Failure(f"a vhost-user request has not completed in {TIMEOUT_S} s")
            if self.call not in ready:
                raise OSError(errno.ECONNRESET, "the vhost-user connection was closed")
            os.eventfd_read(self.call)
        if self.memory[self.STATUS]:
            raise VhostError(errno.EIO, f"vhost-user request {kind} failed")

    def write(self, offset: int, data: bytes) -> None:
        self.request(1, offset, data)

    def discard(self, offset: int, length: int) -> None:
        """WRITE ZEROES with the unmap flag, after which the content is defined."""
        self.request(13, 0, struct.pack("<QII", offset // SECTOR, length // SECTOR, 1))

    def flush(self) -> None:
        self.request(4, 0, b"")
