#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests whether a QEMU's live migration over TLS is stable, with one stream or with multifd.

A small guest that writes to its memory migrates over the loopback interface, with the capabilities
that botellad sets.  Most attempts are cancelled, or their destination is killed or frozen, at a
random moment.  The source must survive these, and a completed migration must copy memory exactly.
"""

import argparse
import collections
import json
import random
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

PRIORITY = "NORMAL:-VERS-TLS1.3:-CIPHER-ALL:+AES-256-GCM"
MEMORY_KIB = 16 * 1024 - 8  # see add_memory() in hypervisor/qemu/qemu.c
# At the reset vector:  1: add ax, 100h;  and ah, 7fh;  mov ds, ax;  inc word [bx];  jmp 1b
FIRMWARE = bytes.fromhex("050001 80e47f 8ed8 ff07 ebf4").ljust(16, b"\0").rjust(65536, b"\0")
PATIENCE_S = 10
ENDED = ("completed", "failed", "cancelled")


class Unstable(Exception):
    """QEMU has crashed, hangs, or has copied memory wrongly."""


class Qemu:
    """A QEMU process and its monitor."""

    def __init__(self, options: argparse.Namespace, folder: Path, *more: str) -> None:
        self.folder, self.channels = folder, options.channels
        self.monitor, theirs = socket.socketpair()
        self.monitor.settimeout(PATIENCE_S)
        self.replies = self.monitor.makefile()
        self.log = tempfile.TemporaryFile("w+")
        with theirs:
            self.process = subprocess.Popen(
                [*shlex.split(options.qemu), "-nodefaults", "-display", "none", "-accel", "tcg",
                 "-m", f"{MEMORY_KIB}K", "-bios", f"{folder}/firmware", "-S", *more,
                 "-chardev", f"socket,id=m,fd={theirs.fileno()}", "-mon", "m,mode=control"],
                pass_fds=[theirs.fileno()], stderr=self.log)

    def call(self, command: str, fd: int = -1, **arguments: Any) -> Any:
        request = {"exec-oob" if command == "yank" else "execute": command,
                   "arguments": {k.replace("_", "-"): v for k, v in arguments.items()}}
        try:
            socket.send_fds(self.monitor, [json.dumps(request).encode()], [fd] if fd >= 0 else [])
            for reply in map(json.loads, self.replies):
                if "error" in reply and command not in ("yank", "cont", "migrate-continue"):
                    raise Unstable(f"{command}: {reply['error']['desc']}")
                if "error" in reply or "return" in reply:
                    return reply.get("return")
        except TimeoutError:
            waits_in = Path(f"/proc/{self.process.pid}/wchan").read_text()
            raise Unstable(f"no answer to {command}; its main loop is in {waits_in}") from None
        except OSError:
            pass
        status = self.process.wait()
        self.log.seek(0)
        raise Unstable(f"exit status {status}: {''.join(self.log.readlines()[-1:]).strip()}")

    def prepare(self, name: str, endpoint: str, *more: str) -> None:
        wanted = ["return-path", "late-block-activate", *more] + ["multifd"] * (self.channels > 0)
        self.call("migrate-set-capabilities",
                  capabilities=[{"capability": each, "state": True} for each in wanted])
        self.call("object-add", qom_type="tls-creds-psk", id=name, dir=str(self.folder),
                  endpoint=endpoint, priority=PRIORITY)
        self.call("migrate-set-parameters", tls_creds=name, tls_hostname="soak",
                  multifd_channels=max(self.channels, 1), max_bandwidth=16 << 30)

    def follow(self, seconds: float) -> str:
        """Returns the migration's status at its end, or after that time."""
        until = time.monotonic() + seconds
        while True:
            status = self.call("query-migrate").get("status", "none")
            if status in ENDED or time.monotonic() >= until:
                return status
            if status == "pre-switchover":
                self.call("migrate-continue", state=status)
            if status == "cancelling":
                self.call("stop")  # it may take long: save CPU time
            time.sleep(min(seconds / 4, 0.02))

    def memory(self) -> bytes:
        self.call("pmemsave", val=0, size=MEMORY_KIB << 10, filename=f"{self.folder}/dump")
        return (self.folder / "dump").read_bytes()

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        for each in (self.replies, self.monitor, self.log):
            each.close()


def migrate(source: Qemu, target: Qemu, name: str, fault: str, delay_s: float) -> None:
    target.call("qmp_capabilities", enable=["oob"])
    target.prepare(name, "server")
    target.call("migrate-incoming", uri="tcp:127.0.0.1:0")
    port = target.call("query-migrate")["socket-address"][0]["port"]
    source.prepare(name, "client", "pause-before-switchover", "auto-converge")
    source.call("cont")
    if source.channels:  # multifd cannot use a socket that is passed to it
        source.call("migrate", uri=f"tcp:127.0.0.1:{port}")
    else:
        with socket.create_connection(("127.0.0.1", port)) as connection:
            source.call("getfd", connection.fileno(), fdname="migration")
        source.call("migrate", uri="fd:migration")
    if fault == "none":
        if any(each.follow(PATIENCE_S) != "completed" for each in (source, target)):
            raise Unstable("the migration has not completed")
        if source.memory() != target.memory():
            raise Unstable("memory differs")
        return
    source.follow(delay_s)
    if fault != "cancel":
        target.process.send_signal(signal.SIGKILL if fault == "kill" else signal.SIGSTOP)
        time.sleep(0.02)
    source.call("yank", instances=[{"type": "migration"}])
    source.call("migrate_cancel")
    target.process.kill()  # a cancel does not interrupt a TLS handshake
    if (status := source.follow(PATIENCE_S)) not in ENDED:
        raise Unstable(f"the source stays in state {status}")
    source.call("stop")


def soak(options: argparse.Namespace, folder: Path) -> collections.Counter[str]:
    dice = random.Random(options.seed)
    (folder / "firmware").write_bytes(FIRMWARE)
    (folder / "data").write_bytes(dice.randbytes(14 << 20))
    (folder / "keys.psk").write_text(f"qemu:{dice.randbytes(32).hex()}\n")
    subprocess.run(["openssl", "genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt",
                    "group:ffdhe2048", "-out", folder / "dh-params.pem"], check=True)
    outcomes: collections.Counter[str] = collections.Counter()
    alive: list[Qemu] = []
    try:
        for number in range(options.count):
            if not alive:
                alive.append(Qemu(options, folder, "-device",
                                  f"loader,file={folder}/data,addr=0x100000,force-raw=on"))
                alive[0].call("qmp_capabilities", enable=["oob"])
            alive.append(Qemu(options, folder, "-incoming", "defer"))
            fault = dice.choice(["none", "cancel", "kill", "freeze"])
            try:
                migrate(alive[0], alive[1], f"tls{number}", fault, 0.2 * dice.random() ** 2)
                alive.pop(0 if fault == "none" else 1).close()
                outcomes[f"ok ({fault})"] += 1
            except Unstable as error:
                print(f"migration {number} ({fault}): {error}", file=sys.stderr)
                outcomes[f"FAILED ({fault}): {error}"] += 1
                while alive:
                    alive.pop().close()
    finally:
        for each in alive:
            each.close()
    return outcomes


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--qemu", default="qemu-system-x86_64", help="the command that runs QEMU")
    parser.add_argument("--channels", type=int, default=0, help="multifd channels (default: none)")
    parser.add_argument("--count", type=int, default=100, help="migrations (default: 100)")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        outcomes = soak(options, Path(folder))
    for outcome, count in sorted(outcomes.items()):
        print(f"{count:5} {outcome}")
    return int(any(outcome.startswith("FAILED") for outcome in outcomes))


if __name__ == "__main__":
    sys.exit(main())
