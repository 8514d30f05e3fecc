# SPDX-License-Identifier: GPL-2.0-or-later
"""The stacks of flash.py.  Each serves its disks over vhost-user-blk, from a local file that
stands for the LUN and has been written before."""
import ctypes
import json
import os
import select
import socket
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Any, ContextManager, Iterator, NamedTuple

from hosts import retry

MIB = 1 << 20
VOLUME_GIB = 32  # of which only the beginning is used
WRITTEN_MIB = 6144


def wait_for_exit(pid: int) -> None:
    """Not every build of Python has os.pidfd_open."""
    process = ctypes.CDLL(None).pidfd_open(pid, 0)
    if process < 0:  # it has ended already
        return
    select.select([process], [], [], 60)
    os.close(process)


class Served(NamedTuple):
    sockets: list[Path]
    pids: list[int]  # all processes that work for a request, without the guest


def run(*command: object) -> None:
    subprocess.run([str(word) for word in command], check=True, stdout=subprocess.DEVNULL)


def write_file(path: Path, mib: int) -> None:
    run("dd", "if=/dev/zero", f"of={path}", "bs=1M", f"count={mib}", "oflag=direct",
        "conv=notrunc,fsync", "status=none")


@contextmanager
def daemon(command: list[str], env: dict[str, str] | None = None) -> Iterator[int]:
    with subprocess.Popen(command, env={**os.environ, **(env or {})}) as process:
        try:
            yield process.pid
        finally:
            process.terminate()


def file_node(path: Path, aio: str) -> dict[str, Any]:
    return {"driver": "file", "filename": str(path), "aio": aio, "locking": "off",
            "cache": {"direct": True}}


@contextmanager
def qemu(work: Path, nodes: list[dict[str, Any]], polls: bool) -> Iterator[Served]:
    """QEMU's block layer, with an I/O thread for each disk."""
    command = ["qemu-storage-daemon"]
    sockets = [work / f"qemu{n}.sock" for n in range(len(nodes))]
    for n, node in enumerate(nodes):
        sockets[n].unlink(missing_ok=True)
        command += [
            "--object", f"iothread,id=t{n}" + ("" if polls else ",poll-max-ns=0"),
            "--blockdev", json.dumps({**node, "node-name": f"n{n}", "cache": {"direct": True}}),
            "--export", f"vhost-user-blk,id=e{n},node-name=n{n},iothread=t{n},writable=on,"
                        f"addr.type=unix,addr.path={sockets[n]}"]

    with daemon(command) as pid:
        retry(sockets[-1].stat)
        yield Served(sockets, [pid])


class Peers:
    """QEMU on parts of the raw LUN, and on qcow2 with the options of Proxmox VE's chains."""
    aio = "native"  # the cheapest, but the kernel's default allows only 64 of QEMU's contexts

    def __init__(self, work: Path, mib: int) -> None:
        self.work, self.lun = work, work / "raw.img"
        write_file(self.lun, mib)

    def raw(self, disks: int, mib: int, polls: bool = True) -> ContextManager[Served]:
        aio = self.aio if disks < 64 else "io_uring"
        nodes = [{"driver": "raw", "offset": n * mib * MIB, "size": mib * MIB,
                  "file": file_node(self.lun, aio)} for n in range(disks)]
        return qemu(self.work, nodes, polls)

    def overlay(self, mib: int) -> ContextManager[Served]:
        """A new snapshot.  Its file is written beforehand, like a logical volume."""
        sparse, image = self.work / "sparse.qcow2", self.work / "overlay.qcow2"
        run("qemu-img", "create", "-q", "-f", "qcow2", "-u", "-F", "raw", "-b", self.lun, "-o",
            "preallocation=metadata,extended_l2=on,cluster_size=128k", sparse, f"{mib}M")
        run("dd", f"if={sparse}", f"of={image}", "bs=1M", "oflag=direct", "conv=sync,notrunc,fsync",
            "status=none")
        node = {"driver": "qcow2", "file": file_node(image, self.aio),
                "backing": {"driver": "raw", "file": file_node(self.lun, self.aio)}}
        return qemu(self.work, [node], True)


class Mount:
    """A mounted volume.  Disk N belongs to the guest gN."""
    aio = os.environ.get("FLASH_AIO", "io_uring")  # as botellad starts QEMU

    def __init__(self, work: Path) -> None:
        self.work = work
        self.pid = retry(lambda: int(self.call("volume.status")["pid"]))

    def call(self, call: str, **args: Any) -> Any:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(self.work / "run/ctl"))
            connection.sendall(json.dumps({"id": 1, "call": call, "args": args}).encode() + b"\n")
            reply = json.loads(connection.makefile().readline())
        if "result" not in reply:
            raise OSError(f"{call}: {reply}")
        return reply["result"]

    def file(self, disk: int) -> Path:
        return self.work / f"mnt/vms/g{disk}/disk"

    def create(self, disks: range, mib: int) -> None:
        for disk in disks:
            self.file(disk).parent.mkdir()
            write_file(self.file(disk), mib)

    def snapshot(self, disk: int, name: str) -> None:
        self.call("snapshot.create", path=f"vms/g{disk}/disk", snapshot=name)

    @contextmanager
    def by_qemu(self, disks: range, polls: bool = True) -> Iterator[Served]:
        nodes = [{"driver": "raw", "file": file_node(self.file(n), self.aio)} for n in disks]
        with qemu(self.work, nodes, polls) as served:
            yield Served(served.sockets, [*served.pids, self.pid])

    @contextmanager
    def by_vhost(self, disks: range) -> Iterator[Served]:
        sockets = [self.work / f"vhost{n}.sock" for n in disks]
        for n, path in zip(disks, sockets):
            self.call("disk.serve", guest=f"g{n}", file="disk", socket=str(path), user=0)
        try:
            yield Served(sockets, [self.pid])
        finally:
            for path in sockets:
                self.call("disk.end", socket=str(path))


class Volume:
    def __init__(self, work: Path, build: str = "") -> None:
        """'build' is the programs' folder with its slash, unless they are in the PATH."""
        self.work, self.lun, self.build = work, work / "volume.img", build
        for folder in "mnt", "run":
            (work / folder).mkdir(parents=True, exist_ok=True)
        write_file(self.lun, WRITTEN_MIB)
        os.truncate(self.lun, VOLUME_GIB << 30)

    def format(self) -> None:
        run(f"{self.build}mkfs.botella", "-qf", "-L", "flash", "--slots", 4, self.lun)

    @contextmanager
    def mounted(self, options: str = "", **env: str) -> Iterator[Mount]:
        point, run_dir = self.work / "mnt", self.work / "run"
        options = f"standalone,run-dir={run_dir},ctl={run_dir}/ctl,{options or 'nosuid'}"

        # With a supervisor, as in production: only then are the long buffers in huge pages.
        subprocess.run([f"{self.build}mount.botella", str(self.lun), str(point), "-o", options],
                       check=True, env={**os.environ, **env})
        mount = Mount(self.work)
        try:
            time.sleep(1)  # it prepares an allocation group
            yield mount
        finally:
            run("umount", "--lazy", point)
            wait_for_exit(mount.pid)
