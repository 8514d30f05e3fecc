# SPDX-License-Identifier: GPL-2.0-or-later
"""Advances counters of an unmounted volume to just below a limit (docs/reference/format.md)."""
from pathlib import Path
from random import Random

from reference import MIB

BLOCK, RECORD = 4096, 512


def crc32c(data: bytes) -> int:
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def advance(lun: Path, address: int, size: int, counter: slice, bits: int, gap: int) -> None:
    """Leaves "gap" steps until the counter's lower bits wrap around."""
    with lun.open("r+b") as file:
        file.seek(address)
        data = bytearray(file.read(size))
        old = int.from_bytes(data[counter], "little")
        new = max(old, (old | (1 << bits) - 1) + 1 - gap)
        data[counter] = new.to_bytes(counter.stop - counter.start, "little")
        crc = slice(24, 28) if size == BLOCK else slice(508, 512)
        data[crc] = bytes(4)
        data[crc] = crc32c(data if size == BLOCK else data[:508]).to_bytes(4, "little")
        file.seek(address)
        file.write(data)


def age_volume(lun: Path, dice: Random) -> None:
    """The slots' generations, of which a key has 24 bits, and the sequences of two locks."""
    for slot in range(4):
        advance(lun, 2 * MIB + slot * BLOCK, RECORD, slice(12, 16), 24, dice.randint(1, 4))
    for lock in 7 * MIB, 8 * MIB:
        advance(lun, lock, RECORD, slice(24, 32), 32, dice.randint(1, 9))


def age_file(lun: Path, inode: int, dice: Random) -> None:
    """Its snapshot number, and the sequences of its lock and its block."""
    block = (inode + 1) * BLOCK
    advance(lun, block, BLOCK, slice(208, 212), dice.choice((16, 16, 24, 26)), dice.randint(1, 3))
    advance(lun, block, BLOCK, slice(16, 24), 32, dice.randint(1, 99))
    advance(lun, inode * BLOCK, RECORD, slice(24, 32), 32, dice.randint(1, 9))
