# SPDX-License-Identifier: GPL-2.0-or-later
"""sftp-filter.py FAULTS: OpenSSH's sftp-server, with replies changed as the file FAULTS says.

    windows   the text form of a listing has modes as Windows OpenSSH prints them
    bare      a listing has neither a text form nor attributes
    broken    a listing ends with SSH_FX_FAILURE instead of SSH_FX_EOF

The packets are those of draft-ietf-secsh-filexfer-02.
"""

import io
import subprocess
import sys
from pathlib import Path
from typing import IO

STATUS, NAME = 101, 104
EOF, FAILURE = (1).to_bytes(4, "big"), (4).to_bytes(4, "big")
ATTRIBUTE_SIZES = {1: 8, 2: 8, 4: 4, 8: 8}


def read_string(stream: IO[bytes]) -> bytes:
    return stream.read(int.from_bytes(stream.read(4), "big"))


def string(data: bytes) -> bytes:
    return len(data).to_bytes(4, "big") + data


def change(packet: bytes, fault: str) -> bytes:
    if packet[0] == STATUS and packet[5:9] == EOF and fault == "broken":
        return packet[:5] + FAILURE + packet[9:]
    if packet[0] != NAME or fault not in ("windows", "bare"):
        return packet
    changed, entries = packet[:9], io.BytesIO(packet[9:])
    while name := read_string(entries):
        text, flags = read_string(entries), entries.read(4)
        values = entries.read(sum(n for bit, n in ATTRIBUTE_SIZES.items() if flags[3] & bit))
        windows = string(text[:4] + b"******" + text[10:]) + flags + values
        changed += string(name) + (windows if fault == "windows" else bytes(8))
    return changed


with subprocess.Popen("/usr/lib/openssh/sftp-server", stdout=subprocess.PIPE) as server:
    assert server.stdout
    while reply := read_string(server.stdout):
        sys.stdout.buffer.write(string(change(reply, Path(sys.argv[1]).read_text().strip())))
        sys.stdout.buffer.flush()
