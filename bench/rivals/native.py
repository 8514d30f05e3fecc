# SPDX-License-Identifier: GPL-2.0-or-later
"""The stacks that need no kernel driver, and so run without emulation.

qemu-storage-daemon has its own iSCSI initiator, and a part of the LUN is a logical volume."""
import os
import time
from contextlib import contextmanager
from typing import Any, Iterator, TypeVar

from hosts import Array, Local
from stacks import Botella, Chain, Stack

Kind = TypeVar("Kind", bound=Stack)


class NativeRaw(Stack):
    def set_up(self) -> None:
        pass

    def volume(self, number: int, name: str, mib: int) -> None:
        lun: dict[str, Any] = {
            "driver": "iscsi", "transport": "tcp", "portal": self.array.address,
            "target": self.array.target, "lun": int(self.array.source.rpartition("/")[2]),
            "initiator-name": f"iqn.2026-11.bench:{name}", "header-digest": "none"}
        self.qmp("blockdev-add", node_name=name, driver="raw", cache={"direct": True}, file=lun,
                 discard="unmap", offset=(4 + 2 * number) << 30, size=mib << 20)

    def open_disk(self) -> None:
        self.volume(2, "n0", self.mib)

    def snapshot(self, number: int) -> None:
        """It has none, and stays the baseline."""


class NativeChain(Chain, NativeRaw):
    def create(self, number: int, options: str = "") -> None:
        overlay = {"extended-l2": True, "cluster-size": 128 << 10, "backing-file": "base",
                   "backing-fmt": "qcow2"}
        self.volume(number, f"lv{number}", self.mib + 4)
        self.qmp("blockdev-create", job_id="job", options={
            "driver": "qcow2", "file": f"lv{number}", "size": self.mib << 20,
            "preallocation": self.preallocation, **(overlay if number else {})})
        self.finish_job()
        self.qmp("blockdev-add", node_name=f"n{number}", driver="qcow2", file=f"lv{number}",
                 cache={"direct": True}, discard="unmap", backing=None)


class NativeBotella(Botella):
    options = "standalone"
    features = ""
    build = ""  # the programs' folder with its slash, unless they are in the PATH

    def set_up(self) -> None:
        source = self.array.source
        self.run(f"{self.build}mkfs.botella -qf -L bench --slots 4 {self.features} {source}")
        self.hosts[0].start(f"{self.build}mount.botella -F {source} /mnt -o {self.options}")
        self.hosts[0].wait("test -d /mnt/vms")
        self.run(f"mkdir /mnt/vms/bench; truncate -s {self.mib}M {self.disk}")
        time.sleep(1)  # a new volume prepares its first allocation group

    def close(self) -> None:
        for disk in self.call("disk.list"):
            self.call("disk.end", socket=disk["socket"])
        self.hosts[0].wait("umount /mnt")


class NativeOneCopy(NativeBotella):
    features = "--disable metadata-mirror"


class NativeBaseline(NativeBotella):
    build = os.environ.get("BENCH_BASELINE", "")


@contextmanager
def started(kind: type[Kind], source: str, mib: int) -> Iterator[Kind]:
    host = Local()
    try:
        stack = kind(Array(source), [host], mib)
        yield stack
        if isinstance(stack, NativeBotella):
            stack.close()
            host.daemons[0].wait(120)
    finally:
        host.kill()


NATIVE: dict[str, type[Stack]] = {"raw": NativeRaw, "botella": NativeBotella,
                                  "lvm-qcow2": NativeChain}
