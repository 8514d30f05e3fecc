# SPDX-License-Identifier: GPL-2.0-or-later
"""Random operations on a few guests, from any host.  Several workers run at once."""
import errno
import itertools
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Any, Callable

from cluster import SMALL, SPARE, TARGET, Cluster
from disks import DEPTH, MountDisk, VhostDisk, VhostError
from reference import MIB, SECTOR, Failure, Image, Write, pattern

GUESTS, SNAPSHOTS, POINTS = 3, 4, 2
WEIGHTS = {"write": 30, "read": 4, "snapshot": 8, "delete_snapshot": 4, "rollback": 4, "clone": 3,
           "backup": 4, "move": 2, "grow_disk": 1, "start": 2, "create": 2, "delete": 2}
serial = itertools.count(1)


@dataclass
class Guest:
    name: str
    volume: str
    image: Image
    host: str | None = None  # where it runs
    snapshots: dict[str, Image] = field(default_factory=dict)
    points: dict[str, Image] = field(default_factory=dict)
    # The operation that is under way or was interrupted, and its argument.
    doubt: tuple[str, Any] | None = None

    def path(self, cluster: Cluster, host: str, snapshot: str = "") -> Path:
        folder = cluster.path(host, f"/vmfs/{self.volume}/vms/{self.name}")
        return folder / (snapshot and f".snapshots/{snapshot}") / "disk0.img"


def read_durable(path: Path) -> bytes:
    with path.open("r+b", buffering=0) as file:
        os.fsync(file)
        return file.read()


class Worker:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.dice = cluster, Random(seed)
        self.guests: list[Guest] = []

    def host(self) -> str:
        return self.dice.choice(self.cluster.alive or ["h1"])

    def botella(self, *words: object) -> Any:
        return self.cluster.botella(self.host(), *words)

    def step(self) -> None:
        usable = [guest for guest in self.guests if not guest.doubt]
        guest = self.dice.choice(usable) if usable else None
        name = self.dice.choices(list(WEIGHTS), list(WEIGHTS.values()))[0] if guest else "create"
        try:
            if getattr(self, name)(guest) is not False:
                self.cluster.totals[name.replace("_", " ")] += 1
        except OSError as error:
            self.cluster.log(f"{name} of {guest and guest.name}: {error}")
            if self.cluster.disturbed:
                self.cluster.totals["operations that met a fault"] += 1
                if guest and not guest.doubt and error.errno != errno.ENOSPC:
                    guest.doubt = name, None
            elif error.errno == errno.ENOSPC and not name.startswith(("delete", "read")):
                self.cluster.totals["operations that met a full volume"] += 1
                self.undo([one for one in self.guests if one is guest or one not in usable])
            else:
                raise Failure(f"{name} of {guest and guest.name}: {error}") from error
        time.sleep(0.01 if guest else 0.2)

    def undo(self, guests: list[Guest]) -> None:
        """What is refused for lack of space must have changed nothing."""
        for guest in guests:
            kind, argument = guest.doubt or (None, None)
            if kind == "exists":
                self.guests.remove(guest)
            elif kind == "has snapshot":
                del guest.snapshots[argument]
            if kind != "has point":
                guest.doubt = None

    def attempt(self, guest: Guest, doubt: tuple[str, Any], *words: object) -> Any:
        guest.doubt = doubt
        result = self.botella(*words)
        guest.doubt = None
        return result

    def open_disk(self, stack: ExitStack, guest: Guest, host: str) -> MountDisk | VhostDisk:
        if self.dice.random() < 0.5:
            block = self.cluster.blocks[guest.volume]
            return MountDisk(stack, guest.path(self.cluster, host), block)
        socket = f"/run/botella/torture-{guest.name}.sock"
        stack.callback(self.cluster.call, host, guest.volume, "disk.end", socket=socket)
        self.cluster.call(host, guest.volume, "disk.serve", guest=f"torture-{guest.name}", user=0,
                          path=f"vms/{guest.name}/disk0.img", socket=socket, discard=True,
                          tell_errors=True)
        return VhostDisk(stack, self.cluster.path(host, socket))

    def place(self, guest: Guest) -> tuple[int, int]:
        """The offset and length of a request."""
        dice, size = self.dice, len(guest.image.base)
        unit = dice.choice((SECTOR, 4096, 4096, 4096, 65536))
        length = unit * dice.choice((1, 1, 1, 2, 3, 9, 16))
        offset = dice.randrange(0, dice.choice((size, size, 2 * MIB)) - length + 1, unit)
        last = guest.image.writes[-1] if guest.image.writes else Write(0, b"")
        # Also as in a partition at sector 63, or appended as to a log.
        offset = dice.choice((offset, offset, offset + 63 * SECTOR, last.offset + len(last.data)))
        return min(offset, size - length), length

    def overlapping_places(self, guest: Guest) -> list[tuple[int, int]]:
        """Whole blocks of 4 KiB, and a few sectors that begin inside them, in a random order."""
        dice, size = self.dice, len(guest.image.base)
        length = 4096 * dice.choice((1, 1, 2, 16))
        # Where the disk was just written, the blocks are overwritten in place.
        near = guest.image.writes[-1].offset if guest.image.writes else 0
        offset = min(near - near % 4096, size - length)

        places = [(offset, length)]
        for _ in range(dice.randrange(1, DEPTH)):
            at = dice.randrange(offset, offset + length, SECTOR)
            places.append((at, min(SECTOR * dice.choice((1, 1, 3, 8)), size - at)))
        dice.shuffle(places)
        return places

    def change(self, guest: Guest, disk: MountDisk | VhostDisk, host: str) -> list[Write]:
        crashes, overlaps = self.cluster.crashes, self.dice.random() < 0.3
        writes: list[Write] = []
        for offset, length in self.overlapping_places(guest) if overlaps else [self.place(guest)]:
            tag = next(serial) if self.dice.random() < 0.85 else 0
            data = pattern(tag, offset, length) if tag else bytes(length)
            self.cluster.log(f"{host}: {guest.name}: write {tag} at {offset}+{length}, "
                             f"{type(disk).__name__}{', with the previous one' if writes else ''}")
            writes.append(Write(offset, data, discards=not tag, concurrent=bool(writes)))

        guest.image.writes += writes
        disk.change(writes)
        for write in writes:
            write.crashes = crashes

        self.cluster.totals[f"requests to a {type(disk).__name__}"] += len(writes)
        if overlaps:
            block = self.cluster.blocks[guest.volume]
            self.cluster.totals[f"overlapping requests on sectors of {block} bytes"] += len(writes)
        return writes

    def write(self, guest: Guest) -> None:
        host, unflushed = guest.host or self.host(), []
        with ExitStack() as stack:
            disk = self.open_disk(stack, guest, host)
            for _ in range(self.dice.randint(1, 40)):
                try:
                    unflushed += self.change(guest, disk, host)
                except VhostError as error:
                    if guest.volume == SMALL:  # only the mount would tell the cause
                        error.errno = errno.ENOSPC
                    raise
                if self.dice.random() < 0.15:
                    disk.flush()
                    self.cluster.log(f"{host}: {guest.name}: flushed")
                    while unflushed:
                        unflushed.pop().flushed = True

    def read(self, guest: Guest) -> None:
        name = self.dice.choice(["", *guest.snapshots])
        path = guest.path(self.cluster, guest.host or self.host(), name)
        self.cluster.log(f"reading {path}")
        found = path.read_bytes() if name else read_durable(path)
        guest.snapshots.get(name, guest.image).confirm(str(path), found, self.cluster.crashes)

    def capture(self, guest: Guest, image: Image, command: Callable[[], Any]) -> Any:
        """Runs the command, beside writes if the guest runs.  "image" becomes what it may see."""
        before = len(guest.image.writes)
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(command)
            with suppress(OSError):  # the reference knows what has failed
                while guest.host and not future.done() and len(guest.image.writes) < before + 200:
                    self.write(guest)
        image.writes = guest.image.frozen(self.cluster.crashes, before).writes
        return future.result()

    def snapshot(self, guest: Guest) -> None:
        if len(guest.snapshots) >= SNAPSHOTS:
            self.delete_snapshot(guest)
        name = f"s{next(serial)}"
        guest.snapshots[name] = Image(guest.image.base)
        self.capture(guest, guest.snapshots[name], lambda: self.attempt(
            guest, ("has snapshot", name), "snapshot", "create", guest.name, name))

    def delete_snapshot(self, guest: Guest) -> bool:
        if not guest.snapshots:
            return False
        name = self.dice.choice(list(guest.snapshots))
        self.attempt(guest, ("has snapshot", name), "snapshot", "delete", guest.name, name)
        del guest.snapshots[name]
        return True

    def rollback(self, guest: Guest) -> bool:
        if not guest.snapshots:
            return False
        self.stop(guest)
        name = self.dice.choice(list(guest.snapshots))
        self.attempt(guest, ("rolled back", name), "rollback", guest.name, name, "--yes")
        guest.image = guest.snapshots[name].frozen(self.cluster.crashes)
        return True

    def backup(self, guest: Guest) -> None:
        image = Image(guest.image.base)
        result = self.capture(guest, image, lambda: self.attempt(
            guest, ("has point", image), "backup", "run", guest.name, "--to", TARGET,
            "--keep", POINTS))
        guest.points[result["guests"][0]["point"]] = image
        guest.points = dict(list(guest.points.items())[-POINTS:])

    def create(self, _: Guest | None) -> bool:
        if len(self.guests) >= GUESTS:
            return False
        size = self.dice.choice((4, 8, 16, 24)) * MIB
        self.guests.append(new := Guest(f"g{next(serial)}", SMALL, Image(bytes(size))))
        self.attempt(new, ("exists", None), "create", new.name, "memory=32M", "display=none",
                     "--disk", size, "--volume", SMALL)
        return True

    def clone(self, guest: Guest) -> bool:
        if len(self.guests) >= GUESTS or not guest.snapshots:
            return False
        name = self.dice.choice(list(guest.snapshots))
        image = guest.snapshots[name].frozen(self.cluster.crashes)
        self.guests.append(new := Guest(f"g{next(serial)}", guest.volume, image))
        self.attempt(new, ("exists", None), "clone", guest.name, new.name, "--snapshot", name)
        return True

    def delete(self, guest: Guest) -> bool:
        if len(self.guests) < GUESTS:
            return False
        self.stop(guest)
        self.attempt(guest, ("deleted", None), "delete", guest.name, "--all", "--yes",
                     *["--purge"] * self.dice.randrange(2))
        self.guests.remove(guest)
        return True

    def move(self, guest: Guest) -> None:
        """Away and back, unless the small volume has filled up in between."""
        for volume in (SPARE, SMALL)[guest.volume == SPARE:]:
            self.attempt(guest, ("moved", volume), "move", guest.name, volume)
            guest.volume = volume

    def grow_disk(self, guest: Guest) -> None:
        more = self.dice.choice((SECTOR * 8, 65536, MIB))
        self.attempt(guest, ("grown", more), "disk", "grow", guest.name, 0, f"+{more}")
        guest.image.base += bytes(more)

    def start(self, guest: Guest) -> bool:
        """Or migrates it.  Its run record then owns the disk."""
        host = self.host()
        if host == guest.host:
            return False
        self.botella(*(("migrate", guest.name) if guest.host else ("start", guest.name, "--on")),
                     host)
        guest.host = host
        return True

    def stop(self, guest: Guest) -> None:
        if guest.host:
            self.botella("stop", guest.name)
            guest.host = None
