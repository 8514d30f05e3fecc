# SPDX-License-Identifier: GPL-2.0-or-later
"""A guest's disk as ESXi keeps it: a flat file below a chain of deltas."""
import os
import random
import struct
import uuid
import zlib

GRAIN = 4096  # what a guest writes at once
TABLE = 4096  # entries of a delta's grain table
STEP = 1 << 18  # a delta grows in steps, so its size says little about its content


def padded(data, unit=512):
    return bytes(data) + bytes(-len(data) % unit)


def vmfs_sparse(grains, size):
    """The delta of VMFS-5 and NFS."""
    entries = size // 512 // TABLE + 1
    file = bytearray(padded(bytes(2048 + 4 * entries)))
    for number, data in grains.items():
        first = number * 8
        slot = 2048 + first // TABLE * 4
        if not any(file[slot:slot + 4]):
            struct.pack_into("<I", file, slot, len(file) // 512)
            file += bytes(4 * TABLE)
        table = struct.unpack_from("<I", file, slot)[0] * 512
        struct.pack_into("<8I", file, table + first % TABLE * 4,
                         *range(len(file) // 512, len(file) // 512 + 8))
        file += data
    struct.pack_into("<4s7I", file, 0, b"COWD", 1, 3, size // 512, 1, 4, entries, len(file) // 512)
    return padded(file, STEP)


def se_sparse(grains, size):
    """The delta of VMFS-6."""
    used = sorted({number // TABLE for number in grains})
    tables = 8 + (size // GRAIN // TABLE * 8 // 4096 + 1) * 8
    start = tables + 64 * max(len(used), 1)
    file = bytearray(start * 512)
    struct.pack_into("<5Q40x2Q32x4Q32x2Q304xQ", file, 0, 0xcafebabe, 2 << 32 | 1, size // 512, 8,
                     64, 1, 1, 8, tables - 8, tables, start - tables, start, size // 512,
                     0xcafecafe)
    for place, (number, data) in enumerate(grains.items()):
        table = used.index(number // TABLE)
        struct.pack_into("<Q", file, 4096 + number // TABLE * 8, 1 << 60 | table)
        struct.pack_into("<Q", file, (tables + 64 * table) * 512 + number % TABLE * 8,
                         3 << 60 | (place & 0xfff) << 48 | place >> 12)
        file += data
    return padded(file, STEP)


def stream(data):
    """What an export lease sends: a streamOptimized VMDK, with its tables at the end."""
    def header(directory):
        return padded(struct.pack("<4s2I4QI3Qx4sH", b"KDMV", 3, 0x30001, len(data) // 512, 128, 1,
                                  1, 512, 0, directory, 128, b"\n \r\n", 1))

    def metadata(kind, content):
        return padded(struct.pack("<Q2I", len(content) // 512, 0, kind)) + content

    text = (f'# Disk DescriptorFile\nversion=1\nCID=fffffffe\nparentCID=ffffffff\ncreateType='
            f'"streamOptimized"\nRDONLY {len(data) // 512} SPARSE "generated-stream.vmdk"\n')
    file = bytearray(padded(header(2 ** 64 - 1) + text.encode(), 65536))
    directory = b""
    for start in range(0, len(data), 512 << 16):
        table = b""
        for at in range(start, min(start + (512 << 16), len(data)), 65536):
            grain = data[at:at + 65536]
            table += struct.pack("<I", len(file) // 512 if any(grain) else 0)
            if any(grain):
                packed = zlib.compress(grain, 1)
                file += padded(struct.pack("<QI", at // 512, len(packed)) + packed)
        directory += struct.pack("<I", len(file) // 512 + 1)
        file += metadata(1, padded(table, 2048))
    footer = header(len(file) // 512 + 1)
    return bytes(file + metadata(2, padded(directory)) + metadata(3, footer) + metadata(0, b""))


class Link:
    """One file of a chain, with its descriptor.  Only the first has 'flat'."""

    def __init__(self, name, content_id, flat=None):
        self.name, self.content_id, self.flat, self.grains = name, content_id, flat, {}

    def write(self, grains):
        if self.flat is None:
            self.grains.update(grains)
            return
        for number, data in grains.items():
            self.flat[number * GRAIN:(number + 1) * GRAIN] = data


class Disk:
    def __init__(self, store, name, seen, flat=None, mode="persistent"):
        """'seen' is what the guest reads from it."""
        self.store, self.name, self.seen, self.mode = store, name, seen, mode
        self.uuid = "6000C29" + str(uuid.uuid4())[7:]
        self.links = [Link(name, uuid.uuid4().hex, bytearray(seen) if flat is None else flat)]

    def write(self):
        """The guest leaves the first half alone, which may have its boot loader."""
        count = len(self.seen) // GRAIN
        grains = {random.randrange(count // 2, count): os.urandom(GRAIN) for _ in range(3)}
        self.links[-1].write(grains)
        Link("", "", self.seen).write(grains)

    def add_link(self):
        """A delta has the lowest free number.  It keeps the content ID of its parent until the
        guest is powered off (Xen Orchestra, pull request 10194)."""
        names = (f"{self.name}-{n:06}" for n in range(1, 100))
        name = next(name for name in names if all(name != link.name for link in self.links))
        self.links.append(Link(name, self.links[-1].content_id))

    def merge_into(self, link):
        """Returns the child that it has merged."""
        child = self.links.pop(self.links.index(link) + 1)
        link.write(child.grains)
        link.content_id = child.content_id
        return child

    def content(self, top):
        whole = Link("", "", bytearray(self.links[0].flat))
        for link in self.links[1:self.links.index(top) + 1]:
            whole.write(link.grains)
        return whole.flat

    def kind(self, link):
        """The suffix of its data file, and the type of its extent."""
        if link.flat is not None:
            return "flat", "VMFS"
        return ("sesparse", "SESPARSE") if self.store.version == 6 else ("delta", "VMFSSPARSE")

    def file_name(self, link):
        return f"{link.name}-{self.kind(link)[0]}.vmdk"

    def data(self, link):
        if link.flat is not None:
            return link.flat
        return (se_sparse if self.store.version == 6 else vmfs_sparse)(link.grains, len(self.seen))

    def descriptor(self, link, folder=""):
        place = self.links.index(link)
        parent = self.links[place - 1] if place else None
        return "\n".join([
            "# Disk DescriptorFile", "version=1", f"CID={link.content_id[-8:]}",
            f"parentCID={parent.content_id[-8:] if parent else 'ffffffff'}", 'createType="vmfs"',
            f'parentFileNameHint="{folder}{parent.name}.vmdk"' if parent else "#",
            f'RW {len(self.seen) // 512} {self.kind(link)[1]} "{self.file_name(link)}"',
            f'ddb.longContentID = "{link.content_id}"', f'ddb.uuid = "{self.uuid}"', ""]).encode()
