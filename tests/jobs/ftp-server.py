# SPDX-License-Identifier: GPL-2.0-or-later
"""ftp-server.py DIRECTORY FAULTS: pyftpdlib on 127.0.0.1:2121, for "store" with $PASSWORD.

The file FAULTS is read before each command.  A line is "COMMANDS ACTION [TEXT]", with a regular
expression for the command line, and one of these actions:

    reply TEXT    only sends that reply
    once TEXT     the same, and empties FAULTS
    data TEXT     sends TEXT, with backslash escapes, as the data of a successful transfer
    ending TEXT   sends no data, and then TEXT instead of the usual 226 reply
    lose          carries the command out, disconnects instead of replying, and empties FAULTS
"""

import os
import re
import sys
from pathlib import Path
from typing import Any

from pyftpdlib.authorizers import DummyAuthorizer
from pyftpdlib.handlers import FTPHandler
from pyftpdlib.servers import FTPServer

FAULTS = Path(sys.argv[2])


def find_fault(line: str) -> tuple[str, str]:
    for fault in filter(None, FAULTS.read_text().splitlines()):
        pattern, action, *text = fault.split(" ", 2)
        if re.match(pattern, line):
            return action, "".join(text).encode().decode("unicode_escape")
    return "", ""


class Handler(FTPHandler):
    auth_failed_timeout = 0.01
    action = text = ""

    def pre_process_command(self, line: str, cmd: str, arg: str) -> None:
        self.action, self.text = find_fault(line)
        if self.action in ("reply", "once"):
            if self.action == "once":
                FAULTS.write_text("")
            self.respond(self.text)
        elif self.action in ("data", "ending"):
            self.push_dtp_data(self.text.encode() if self.action == "data" else b"", cmd=cmd)
        else:
            super().pre_process_command(line, cmd, arg)

    def respond(self, resp: str, **options: Any) -> None:
        if self.action == "lose":
            FAULTS.write_text("")
            self.close()
        else:
            replaced = self.action == "ending" and resp.startswith("226")
            super().respond(self.text if replaced else resp, **options)


Handler.authorizer = DummyAuthorizer()
Handler.authorizer.add_user("store", os.environ["PASSWORD"], sys.argv[1], perm="elradfmw")
FTPServer(("127.0.0.1", 2121), Handler).serve_forever()
