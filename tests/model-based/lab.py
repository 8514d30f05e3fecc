# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs commands and reads files on the hosts of the lab."""
import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple, Sequence

from reply import Reply
from script import HELPERS, Mismatch, Script

STATE = Path(os.environ.get("LAB_DIR", "/run/botella-lab-model"))
DATA = Path(os.environ.get("LAB_DATA", "/var/tmp/botella-lab-model"))
TARGET = str(DATA / "backup")
TIMEOUT_S = 180


class Site(NamedTuple):
    """A cluster of the lab, as helpers.sh sets it up."""
    name: str  # also what the other site calls it
    hosts: tuple[str, ...]
    volumes: tuple[str, str]  # volumes= maps each to the other site's in the same position
    network: str  # networks= maps it to the other site's
    target: str  # of its backups


MAIN = Site("lab", ("h1", "h2", "h3"), ("fast", "slow"), "br0", TARGET)
FAR = Site("far", ("f1", "f2"), ("near", "deep"), "br1", f"{TARGET}-far")


class Lab:
    def __init__(self, build: Path, array: str, up: str) -> None:
        self.script = Script(build, array, TARGET, up)
        self.environment = dict(os.environ, LAB_DIR=str(STATE), LAB_DATA=str(DATA),
                                LAB_BUILD=str(build), MODEL_ARRAY=array,
                                PATH=f"{STATE}/bin:{os.environ['PATH']}")

    def execute(self, *words: object) -> tuple[int, str, str]:
        done = subprocess.run(["timeout", "-k", "5", str(TIMEOUT_S), *map(str, words)],
                              env=self.environment, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, errors="replace", check=False)
        return done.returncode, done.stdout, done.stderr

    def helper(self, *words: object, record: bool = True) -> None:
        """Calls a function of helpers.sh, which must succeed."""
        if record:
            self.script.add(self.script.quote(*words))
        self.output(*words)

    def output(self, *words: object) -> str:
        """The same for one that only prints something."""
        status, output, errors = self.execute("bash", "-c", '. "$0"; "$@"', HELPERS, *words)
        if status:
            raise Mismatch(f"{' '.join(map(str, words))}: exit status {status}\n{output}{errors}")
        return output

    def pid(self, host: str) -> str:
        return (STATE / host / "pid").read_text().strip()

    def path(self, host: str, path: str) -> Path:
        """A file as that host sees it."""
        return Path(f"/proc/{self.pid(host)}/root{path}")

    def call(self, number: int, host: str, words: Sequence[object]) -> Reply:
        result = self.execute("nsenter", "-t", self.pid(host), "-m", "-n", "-p", "-u", "-i", *words)
        return Reply(self.script, number, f"{host}# {' '.join(map(str, words))}", *result,
                     [self.script.quote("run", number, host, *words)])

    def query(self, host: str, *words: object) -> Reply:
        return self.call(0, host, ["botella", *words, "--json"])

    def run(self, host: str, *words: object) -> Reply:
        reply = self.call(1, host, words)
        self.script.add(f"{reply.unrecorded.pop()}  # exit {reply.status}")
        return reply

    def botella(self, host: str, *words: object) -> Reply:
        return self.run(host, "botella", *words, "--json")

    def at_once(self, commands: Sequence[tuple[str, Sequence[object]]]) -> list[Reply]:
        with ThreadPoolExecutor(len(commands)) as pool:
            calls = [pool.submit(self.call, number, host, ["botella", *words, "--json"])
                     for number, (host, words) in enumerate(commands, 1)]
        replies = [call.result() for call in calls]
        self.script.add(*(f"{r.unrecorded.pop()} &  # exit {r.status}" for r in replies), "wait")
        return replies

    def save_logs(self, directory: Path) -> None:
        for log in STATE.glob("[hf]?/log"):
            shutil.copytree(log, directory / log.parent.name)
        for told in STATE.glob("told.jsonl"):
            shutil.copy(told, directory)
