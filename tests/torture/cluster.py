# SPDX-License-Identifier: GPL-2.0-or-later
"""The three hosts and their LUNs: commands, files and faults."""
import errno
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
from collections import Counter
from pathlib import Path
from random import Random
from typing import Any, Callable

from reference import MIB, SECTOR, Failure

HOSTS = ("h1", "h2", "h3")
SMALL, SPARE = "fast", "slow"  # the second one takes moves and restores, and never fills up
STATE = Path(os.environ.get("LAB_DIR", "/run/botella-lab-torture"))
DATA = Path(os.environ.get("LAB_DATA", "/var/tmp/botella-lab-torture"))
TARGET = DATA / "backup"
TIMEOUT_S = 180
NO_SPACE = re.compile(r"No space left|is full|not enough (free )?space|needs .* free|free, but"
                      r"|so it was not begun")


def retry(action: Callable[[], Any], seconds: float = 90) -> Any:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        try:
            return action()
        except OSError:
            time.sleep(0.3)
    return action()


class Cluster:
    def __init__(self, build: Path, array: str, block: int, directory: Path,
                 totals: Counter) -> None:
        self.blocks = {SMALL: block, SPARE: SECTOR}  # the LUNs' logical sectors, in bytes
        self.build, self.directory, self.totals = build, directory, totals
        self.media, self.luns = directory / "media", directory / "luns"
        self.environment = dict(os.environ, LAB_DIR=str(STATE), LAB_DATA=str(DATA),
                                LAB_BUILD=str(build), TORTURE_LUNS=str(self.luns),
                                TORTURE_ARRAY=array, TORTURE_BLOCK=str(block),
                                PATH=f"{STATE}/bin:{os.environ['PATH']}")
        self.journal = (directory / "steps.log").open("w", buffering=1)
        self.array: subprocess.Popen | None = None
        self.alive = list(HOSTS)
        self.crashes = 0  # odd while unflushed writes are being lost
        self.disturbed = False  # there was a fault in this round, so operations may fail

    def log(self, text: str) -> None:
        self.journal.write(f"{time.strftime('%T')}.{time.time_ns() // 10**6 % 1000:03} {text}\n")

    def execute(self, *words: object) -> subprocess.CompletedProcess:
        done = subprocess.run(["timeout", "-k", "5", str(TIMEOUT_S), *map(str, words)],
                              env=self.environment, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, errors="replace", check=False)
        if done.returncode == 124:
            raise Failure(f"no result in {TIMEOUT_S} s: {' '.join(map(str, words))}")
        return done

    def helper(self, *words: object) -> str:
        self.log(" ".join(map(str, words)))
        done = self.execute("bash", "-c", '. "$0"; "$@"', Path(__file__).with_name("helpers.sh"),
                            *words)
        if done.returncode:
            raise Failure(f"{' '.join(map(str, words))}: {done.stdout}{done.stderr}")
        return done.stdout.strip()

    def pid(self, host: str) -> str:
        return (STATE / host / "pid").read_text().strip()

    def path(self, host: str, path: str) -> Path:
        return Path(f"/proc/{self.pid(host)}/root{path}")

    def run(self, host: str, *words: object) -> str:
        command = f"{host}# {' '.join(map(str, words))}"
        self.log(command)
        done = self.execute("nsenter", "-t", self.pid(host), "-m", "-n", "-p", "-u", "-i", *words)
        if done.returncode:
            text = " ".join((done.stdout + done.stderr).split())
            self.log(f"{command}: exit {done.returncode}: {text}")
            raise OSError(errno.ENOSPC if NO_SPACE.search(text) else errno.EIO,
                          f"{command}: exit {done.returncode}: {text}")
        return done.stdout

    def botella(self, host: str, *words: object) -> Any:
        return json.loads(self.run(host, "botella", *words, "--json") or "null")

    def call(self, host: str, volume: str, call: str, **args: object) -> Any:
        with socket.socket(socket.AF_UNIX) as control:
            control.settimeout(TIMEOUT_S)
            control.connect(str(self.path(host, f"/run/botella/volume-{volume}.sock")))
            control.sendall(json.dumps({"id": 1, "call": call, "args": args}).encode() + b"\n")
            reply = json.loads(control.makefile().readline() or "{}")
        if "result" not in reply:
            raise OSError(errno.EIO, f"{host}: {call}: {reply}")
        return reply["result"]

    def available(self, host: str) -> int:
        status = os.statvfs(self.path(host, f"/vmfs/{SMALL}"))
        return status.f_bavail * status.f_frsize

    def up(self, dice: Random) -> None:
        self.media.mkdir()
        self.luns.mkdir()
        for volume, size in (SMALL, 256 * MIB), (SPARE, 2048 * MIB):
            (self.media / volume).touch()
            os.truncate(self.media / volume, size)
            (self.media / f"{volume}.botella-pr").symlink_to(self.directory / f"{volume}.keys")
        self.power_on(dice)
        self.helper("torture_up", os.getpid(), *dice.choice((
            (), (), (), (), ("--cluster", "16K"), ("--cluster", "256K"),
            ("--disable", "partial-cow"), ("--disable", "fast-cow"))))

    def down(self) -> None:
        for host in HOSTS:
            if (STATE / host / "log").is_dir():
                shutil.copytree(STATE / host / "log", self.directory / host)
        try:
            self.helper("model_down")
        finally:
            self.power_off()

    def power_on(self, dice: Random) -> None:
        self.array = subprocess.Popen([self.build / "tests/torture/volatile-luns", self.media,
                                       self.luns, str(dice.getrandbits(31))],
                                      stdout=subprocess.PIPE, start_new_session=True)
        retry((self.luns / SMALL).stat)

    def power_off(self) -> None:
        if self.array:
            self.array.kill()
            self.array.wait()
            self.execute("umount", "--lazy", self.luns)
        for keys in self.directory.glob("*.keys"):
            keys.unlink()

    def grow(self, host: str, mib: int) -> None:
        size = (self.media / SMALL).stat().st_size + mib * MIB
        os.truncate(self.media / SMALL, size)
        self.helper("grow_lun", size)
        self.botella(host, "volume", "grow", SMALL)

    def kill_mount(self, dice: Random) -> None:
        host = dice.choice(self.alive)
        self.run(host, "kill", "-KILL",
                 retry(lambda: self.call(host, SMALL, "volume.status"))["pid"])

    def kill_botellad(self, dice: Random) -> None:
        self.helper("restart_botellad", dice.choice(self.alive))

    def kill_host(self, dice: Random) -> None:
        host = dice.choice(self.alive)
        self.alive = [other for other in self.alive if other != host]
        self.crashes += 1
        self.helper("kill_hosts", host)
        self.crashes += 1

    def cut_power(self, dice: Random) -> None:
        self.crashes += 1
        self.array.send_signal(signal.SIGUSR1)
        while self.array.poll() is None:  # the hosts may all be waiting, without a flush
            try:
                self.array.wait(1)
            except subprocess.TimeoutExpired:
                self.execute("sync", *[self.luns / SPARE] * 20)
        self.totals["sectors lost in power cuts"] += int(self.array.stdout.read())
        hosts, self.alive = self.alive, []
        self.helper("kill_hosts", *hosts)
        self.crashes += 1
        self.power_off()
        self.power_on(dice)
        self.helper("power_cycle_array")

    def recover(self) -> None:
        dead = [host for host in HOSTS if host not in self.alive]
        self.helper("start_hosts", *dead)
        self.helper("mount_on", *dead)
        self.helper("await_moves", "h1")
        self.alive, self.disturbed = list(HOSTS), False
