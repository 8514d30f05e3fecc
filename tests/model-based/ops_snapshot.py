# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands for snapshots and clones."""
from typing import Iterator

from command import Command
from dice import Dice
from lab import Lab
from model import Guest, Machine, Model, is_site_point
from reply import Reply
from travel import rejoin


class Snapshot(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model).name
        self.snapshot, self.partial = dice.one(("s1", "s2", "s3")), dice.chance(0.3)
        self.words = ["snapshot", "create", self.name, self.snapshot] + ["--partial"] * self.partial

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.snapshot in self.guest(model).snapshots:
            yield "the snapshot exists"
        if self.partial and not self.guest(model).machine.local().images:
            yield "it has no file in its own directory"
        if not self.guest(model).machine.images:
            yield "it has no disk image"

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume in self.guest(model).volumes()

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.apply_unanswered(model, lab)

    def apply_unanswered(self, model: Model, lab: Lab) -> None:
        guest = self.guest(model)
        taken = guest.machine.local() if self.partial else guest.machine.whole()
        taken.saved_disks = dict(taken.disks)
        guest.snapshots[self.snapshot] = taken
        guest.template_snapshots.discard(self.snapshot)
        if guest.is_template:
            guest.template_snapshots.add(self.snapshot)


class SnapshotCommand(Command):
    snapshot = ""

    def choose_snapshot(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model, lambda guest: guest.snapshots)
        self.name, self.snapshot = guest.name, dice.one(guest.snapshots)

    def source(self, model: Model) -> Machine:
        guest = self.guest(model)
        if self.snapshot.startswith("replica-"):
            return rejoin(guest.snapshots[self.snapshot], guest.machine, is_snapshot=True)
        return guest.snapshots[self.snapshot] if self.snapshot else guest.machine.whole()

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.snapshot and self.snapshot not in self.guest(model).snapshots:
            yield "there is no such snapshot"


class SnapshotDelete(SnapshotCommand):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.choose_snapshot(model, dice)
        self.words = ["snapshot", "delete", self.name, self.snapshot]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.apply_unanswered(model, lab)

    def apply_unanswered(self, model: Model, lab: Lab) -> None:
        del self.guest(model).snapshots[self.snapshot]


class Rollback(SnapshotCommand):
    needs_stopped = True

    def __init__(self, model: Model, dice: Dice) -> None:
        self.choose_snapshot(model, dice)
        self.words = ["rollback", self.name, self.snapshot, "--yes"]

    def obstacles(self, model: Model) -> Iterator[str]:
        yield from super().obstacles(model)
        names = {image.file for image in self.guest(model).machine.images}
        for image in self.source(model).images:
            if image != image.revived() and image.revived().file in names:
                yield "another file has the name of one that was set aside"

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume in self.guest(model).volumes()

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.apply_unanswered(model, lab)

    def apply_unanswered(self, model: Model, lab: Lab) -> None:
        guest = self.guest(model)
        for image in list(self.source(model).images):
            guest.relocate(image, image.revived())
        then = self.source(model).copy()
        present = {image.file: image for image in guest.machine.disks.values()}
        for number, image in list(then.disks.items()):
            if image not in then.images:  # left out: it may have been moved or deleted
                then.disks[number] = present.get(image.file, image)
                if then.disks[number] not in guest.machine.images:
                    then.detach(number)
        then.images = guest.machine.images | then.images  # later disks stay, detached
        then.keep_exclusions(guest.machine)
        guest.machine, guest.memory = then, None


class Clone(SnapshotCommand):
    def __init__(self, model: Model, dice: Dice) -> None:
        if dice.chance(0.4):
            self.choose_snapshot(model, dice)
        else:
            self.name = dice.guest(model).name
        self.new_name = dice.new_guest(model, self.guest(model).volume)
        self.words = ["clone", self.name, self.new_name]
        self.words += ["--snapshot", self.snapshot] * bool(self.snapshot)

    def obstacles(self, model: Model) -> Iterator[str]:
        yield from super().obstacles(model)
        if self.left_out(model) and not is_site_point(self.snapshot):
            yield "the snapshot has left out a disk"

    def left_out(self, model: Model) -> list[int]:
        return [number for number, data in self.source(model).contents().items() if data is None]

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume in self.guest(model).volumes()

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        origin = self.guest(model)
        reply = lab.query(model.site.hosts[0], "show", self.new_name).exited(0)
        admin = dict(origin.admin)
        if self.snapshot and self.snapshot not in origin.template_snapshots:
            admin["template"] = ""
        machine = self.source(model).copy()
        machine.keep_exclusions(origin.machine)
        for image in list(machine.images):
            machine.relocate(image, image.revived())
        for number in self.left_out(model):
            machine.detach(number)
        self.add_guest(model, reply, Guest(
            self.new_name, reply.learn("uuid", ["uuid"]), origin.volume, machine, admin,
            origin.apart))
