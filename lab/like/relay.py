# SPDX-License-Identifier: GPL-2.0-or-later
"""An iSCSI relay that makes the lab's array answer like a product of arrays.ini.

    relay.py FOLDER IMAGES ADDRESS ARRAY

FOLDER/like names the product, and FOLDER/admitted lists the registered initiators, if the LUNs are
masked. Both are read whenever they are needed, so they can change. IMAGES has the array's disks.
Digests are negotiated away. The layouts are those of RFC 7143, chapter 11.
"""
import asyncio
import configparser
import re
import sys
from dataclasses import dataclass
from pathlib import Path

PORTS = (3260, 3261)
NOP_OUT, COMMAND, LOGIN, LOGOUT = 0x00, 0x01, 0x03, 0x06
RESPONSE, TEXT_RESPONSE, DATA_IN = 0x21, 0x24, 0x25
INQUIRY, UNMAP, RESERVE_OUT, COPY, CAPACITY, REPORT_LUNS = 0x12, 0x42, 0x5F, 0x83, 0x9E, 0xA0
WRITES = (0x2A, 0x8A, 0x89)
UNKNOWN_COMMAND = 0xC5
CHECK_CONDITION, CONFLICT = 0x02, 0x18
LIO_WRITE_FAILED = (0x02, 0x08, 0x00)  # all that it says when its disk is full
STRANGERS = {"not-authorized": 0x0202, "not-found": 0x0203}

TABLE = configparser.ConfigParser(interpolation=None)
TABLE.read(Path(__file__).with_name("arrays.ini"))


@dataclass
class Pdu:
    head: bytearray
    data: bytes = b""
    extra: bytes = b""  # additional header segments

    @property
    def kind(self) -> int:
        return self.head[0] & 0x3F

    @property
    def tag(self) -> bytes:
        return bytes(self.head[16:20])

    def value(self, key: str) -> str:
        found = re.search(rb"(?:^|\0)%s=([^\0]*)" % key.encode(), self.data)
        return found[1].decode(errors="replace") if found else ""

    def encode(self) -> bytes:
        self.head[5:8] = len(self.data).to_bytes(3, "big")
        return bytes(self.head) + self.extra + self.data + bytes(-len(self.data) % 4)

    def fail(self, how: str) -> None:
        """Makes a SCSI response say "conflict", or a sense such as "07/27/07"."""
        self.head[1:4] = bytes([0x80, 0, CONFLICT if how == "conflict" else CHECK_CONDITION])
        self.head[40:48] = bytes(8)
        self.data = b""
        if how != "conflict":
            key, code, qualifier = bytes.fromhex(how.replace("/", ""))
            self.data = bytes([0, 18, 0x70, 0, key, 0, 0, 0, 0, 10, 0, 0, 0, 0, code, qualifier])
            self.data += bytes(4)


async def receive(stream: asyncio.StreamReader) -> Pdu:
    head = bytearray(await stream.readexactly(48))
    extra, size = head[4] * 4, int.from_bytes(head[5:8], "big")
    rest = await stream.readexactly(extra + size + -size % 4)
    return Pdu(head, rest[extra:extra + size], rest[:extra])


def answer(request: Pdu) -> Pdu:
    """An empty, successful reply of the relay's own."""
    head = bytearray(48)
    head[0:2] = bytes([request.kind | 0x20, 0x80])
    head[16:20], head[24:28] = request.tag, request.head[28:32]
    expected = int.from_bytes(request.head[24:28], "big") + (not request.head[0] & 0x40)
    head[28:36] = b"".join((n % 2**32).to_bytes(4, "big") for n in (expected, expected + 31))
    if request.kind == LOGIN:
        head[1], head[8:16] = request.head[1], request.head[8:14] + b"\0\1"
    return Pdu(head)


def answer_without_lun(request: Pdu) -> Pdu:
    """What a target says that has let an initiator in, and maps nothing to it."""
    reply = answer(request)
    opcode, wanted = request.head[32], int.from_bytes(request.head[20:24], "big")
    if request.kind == LOGIN:
        in_security_stage = not request.head[1] & 0x0C
        reply.data = b"AuthMethod=None\0" if in_security_stage else b"HeaderDigest=None\0"
    elif request.kind == NOP_OUT:
        reply.head[20:24] = b"\xff" * 4
    elif request.kind == COMMAND and opcode in (INQUIRY, REPORT_LUNS):
        data = bytes([0x7F, 0, 5, 2, 31]).ljust(36, b"\0") if opcode == INQUIRY else bytes(8)
        reply.data = data[:wanted]
        reply.head[0:2] = bytes([DATA_IN, 0x83 if wanted > len(data) else 0x81])
        reply.head[20:24] = b"\xff" * 4
        reply.head[44:48] = (wanted - len(reply.data)).to_bytes(4, "big")
    elif request.kind == COMMAND:
        reply.fail("05/25/00")
    return reply


@dataclass(frozen=True)
class Nexus:
    initiator: str
    isid: bytes
    port: int

    @property
    def host(self) -> tuple[str, int]:
        return re.sub(r"(:beat)?(:\d)?$", "", self.initiator), self.port


class Array:
    def __init__(self, folder: str, images: str, address: str, behind: str) -> None:
        self.folder, self.images = Path(folder), Path(images)
        self.address, self.behind = address, behind
        self.sessions: dict["Connection", Nexus] = {}

    @property
    def row(self) -> configparser.SectionProxy:
        return TABLE[(self.folder / "like").read_text().strip()]

    def knows(self, initiator: str) -> bool:
        admitted = self.folder / "admitted"
        return not admitted.exists() or initiator in admitted.read_text().split()

    def is_full_for(self, new: Nexus) -> bool:
        row, others = self.row, set(self.sessions.values()) - {new}
        of_host = sum(other.host == new.host for other in others)
        return (len(self.sessions) >= row.getint("sessions", sys.maxsize)
                or of_host >= row.getint("sessions_per_host", sys.maxsize))

    def copy_by_writing(self, command: Pdu) -> None:
        """Turns a copy of one segment (lun/cdb.c) into a WRITE(16) with immediate data."""
        block = int.from_bytes(command.data[45:48], "big")
        blocks, source, to = command.data[90:92], command.data[92:100], command.data[100:108]
        with open(self.images / f"lun{command.head[9]}.img", "rb") as image:
            image.seek(int.from_bytes(source, "big") * block)
            command.data = image.read(int.from_bytes(blocks, "big") * block)
        command.head[20:24] = len(command.data).to_bytes(4, "big")
        command.head[32:48] = b"\x8a\0" + to + bytes(2) + blocks + bytes(2)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connection = Connection(self, reader, writer)
        try:
            await connection.run()
        except (OSError, asyncio.IncompleteReadError):
            pass
        finally:
            self.sessions.pop(connection, None)
            writer.close()


class Connection:
    def __init__(self, array: Array, reader: asyncio.StreamReader,
                 writer: asyncio.StreamWriter) -> None:
        self.array, self.reader, self.writer = array, reader, writer
        self.port: int = writer.get_extra_info("sockname")[1]
        self.commands: dict[bytes, bytes] = {}  # the CDBs of those under way, by their tags
        self.registers = False  # Botella registers a key only under a reservation

    async def send(self, pdu: Pdu) -> None:
        self.writer.write(pdu.encode())
        await self.writer.drain()

    async def refuse(self, login: Pdu, status: int) -> None:
        print(f"refused with {status:04x}: {login.value('InitiatorName')}", flush=True)
        reply = answer(login)
        reply.head[1], reply.head[36:38] = 0, status.to_bytes(2, "big")
        await self.send(reply)

    async def run(self) -> None:
        login = await receive(self.reader)
        nexus = Nexus(login.value("InitiatorName"), bytes(login.head[8:14]), self.port)
        if login.value("TargetName"):  # else it is a discovery
            row = self.array.row
            stranger = None if self.array.knows(nexus.initiator) else row.get("stranger")
            if stranger == "no-lun":
                return await self.serve_without_lun(login)
            if stranger:
                return await self.refuse(login, STRANGERS[stranger])
            if self.array.is_full_for(nexus):
                return await self.refuse(login, int(row["refusal"], 16))
            self.array.sessions[self] = nexus
        reader, writer = await asyncio.open_connection(self.array.behind, self.port)
        tasks = [asyncio.create_task(self.pass_requests(login, writer)),
                 asyncio.create_task(self.pass_replies(reader))]
        try:
            await asyncio.gather(*tasks)
        finally:
            for task in tasks:
                task.cancel()
            writer.close()

    async def serve_without_lun(self, request: Pdu) -> None:
        while True:
            await self.send(answer_without_lun(request))
            request = await receive(self.reader)

    def is_imitated(self, opcode: int) -> bool:
        """Whether the product fails a command that the lab's target would carry out."""
        if opcode == COPY:
            return self.registers and self.array.row.get("copy", "works") != "works"
        return opcode == UNMAP and self.array.row.get("unmap") == "no"

    async def pass_requests(self, request: Pdu, array: asyncio.StreamWriter) -> None:
        while True:
            if request.kind == LOGIN:
                request.data = re.sub(rb"Digest=[^\0]*", b"Digest=None", request.data)
            elif request.kind == LOGOUT:
                self.array.sessions.pop(self, None)
            elif request.kind == COMMAND:
                opcode = request.head[32]
                self.commands[request.tag] = bytes(request.head[32:48])
                self.registers |= opcode == RESERVE_OUT
                if opcode == COPY and self.array.row.get("copy") == "works":
                    self.array.copy_by_writing(request)
                elif self.is_imitated(opcode):
                    request.head[32] = UNKNOWN_COMMAND  # its reply keeps the sequence numbers right
            array.write(request.encode())
            await array.drain()
            request = await receive(self.reader)

    def edit_data(self, cdb: bytes, reply: Pdu) -> None:
        data = bytearray(reply.data)
        if cdb[0] == INQUIRY and not cdb[1] & 1 and len(data) >= 32:
            row = self.array.row
            data[8:32] = f"{row['vendor']:8}{row['product']:16}".encode()
        elif cdb[:2] == bytes([CAPACITY, 0x10]) and len(data) > 14 and self.is_imitated(UNMAP):
            data[14] &= 0x3F  # LBPME and LBPRZ
        reply.data = bytes(data)

    def edit_status(self, cdb: bytes, reply: Pdu) -> int:
        """Returns the seconds by which the reply is delayed."""
        if reply.head[3] != CHECK_CONDITION or len(reply.data) < 16:
            return 0
        row, sense = self.array.row, (reply.data[4] & 0x0F, reply.data[14], reply.data[15])
        if cdb[0] == COPY and self.is_imitated(COPY) and sense[0] == 0x05:
            print("EXTENDED COPY meets the reservation", flush=True)
            reply.fail(row["copy"])
            return row.getint("copy_seconds", 0)
        if cdb[0] in WRITES and sense == LIO_WRITE_FAILED and "pool_full" in row:
            reply.fail(row["pool_full"])
        return 0

    async def pass_replies(self, array: asyncio.StreamReader) -> None:
        while True:
            reply, seconds = await receive(array), 0
            if reply.kind == TEXT_RESPONSE:
                reply.data = reply.data.replace(f"={self.array.behind}:".encode(),
                                                f"={self.array.address}:".encode())
            elif reply.kind == DATA_IN and reply.tag in self.commands:
                self.edit_data(self.commands.pop(reply.tag), reply)
            elif reply.kind == RESPONSE and reply.tag in self.commands:
                seconds = self.edit_status(self.commands.pop(reply.tag), reply)
            if seconds:
                asyncio.get_running_loop().call_later(seconds, self.writer.write, reply.encode())
            else:
                await self.send(reply)


async def serve(array: Array) -> None:
    servers = [await asyncio.start_server(array.serve, array.address, port) for port in PORTS]
    print("listening", flush=True)
    await asyncio.gather(*(server.serve_forever() for server in servers))


if __name__ == "__main__":
    asyncio.run(serve(Array(*sys.argv[1:])))
