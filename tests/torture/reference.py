# SPDX-License-Identifier: GPL-2.0-or-later
"""What a disk may contain, given the writes that were flushed, acknowledged or interrupted."""
import struct
from dataclasses import dataclass, field, replace

SECTOR = 512
MIB = 1 << 20


class Failure(Exception):
    """A promise is broken."""


def pattern(tag: int, offset: int, length: int) -> bytes:
    """Each sector names its write and its position."""
    return b"".join(struct.pack("<QQ", tag, at) * (SECTOR // 16)
                    for at in range(offset, offset + length, SECTOR))


def describe(sector: bytes) -> str:
    tag, at = struct.unpack_from("<QQ", sector)
    if not any(sector):
        return "zeros"
    if sector != pattern(tag, at, SECTOR):
        return f"foreign data {sector[:16]!r}"
    return f"write {tag} for offset {at}"


@dataclass
class Write:
    offset: int
    data: bytes
    crashes: int | None = None  # once it is acknowledged: Cluster.crashes when it began
    flushed: bool = False
    discards: bool = False
    concurrent: bool = False  # it was in flight with the previous one, so either may be the last

    def is_certain(self, crashes: int) -> bool:
        return self.flushed or self.crashes == crashes and crashes % 2 == 0


@dataclass
class Image:
    base: bytes
    writes: list[Write] = field(default_factory=list)

    def frozen(self, crashes: int, before: int | None = None) -> "Image":
        """As a snapshot has it.  Writes from the index "before" on were concurrent with it."""
        before = len(self.writes) if before is None else before
        return Image(self.base, [
            replace(write, crashes=None, flushed=n < before and write.is_certain(crashes))
            for n, write in enumerate(self.writes)])

    def allowed(self, at: int, crashes: int) -> list[bytes]:
        versions, settled = [], False
        for write in reversed(self.writes):
            if write.offset <= at < write.offset + len(write.data):
                versions.append(write.data[at - write.offset:at - write.offset + SECTOR])
                settled = settled or write.is_certain(crashes)
            if settled and not write.concurrent:
                return versions
        return versions + [self.base[at:at + SECTOR]]

    def difference(self, found: bytes, crashes: int) -> str | None:
        if len(found) != len(self.base):
            return f"it has {len(found)} bytes instead of {len(self.base)}"
        latest = bytearray(self.base) if self.writes else self.base
        for write in self.writes:
            latest[write.offset:write.offset + len(write.data)] = write.data
        for at in range(0, len(found) if found != latest else 0, SECTOR):
            sector = found[at:at + SECTOR]
            if sector != latest[at:at + SECTOR] and sector not in self.allowed(at, crashes):
                expected = " or ".join(map(describe, self.allowed(at, crashes)))
                return f"offset {at} has {describe(sector)}, expected {expected}"
        return None

    def confirm(self, name: str, found: bytes, crashes: int) -> None:
        """Checks durable content.  From then on, nothing else is allowed."""
        if difference := self.difference(found, crashes):
            raise Failure(f"{name}: {difference}")
        if self.writes:
            self.base, self.writes = found, []
