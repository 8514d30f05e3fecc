# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands that change disks, or move them between volumes."""
import os
from typing import Iterator

from command import Command
from dice import MIB, Dice
from lab import Lab
from model import Guest, Image, Model
from reply import Reply


def image_on(guest: Guest, volume: str, file: str) -> Image:
    return Image("" if volume == guest.volume else volume, file)


def check_copied(reply: Reply, contents: list[bytes]) -> None:
    least = sum(len(data) - data.count(0) for data in contents)
    reply.require(reply.json["bytes"] >= least,
                  f"it reports {reply.json['bytes']} bytes, but has copied at least {least}",
                  f".bytes >= {least}")


class DiskAdd(Command):
    changes_device = True

    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model, lambda guest: len(guest.machine.disks) < 3).name
        self.volume = dice.volume() if dice.chance(0.5) else ""
        self.words = ["disk", "add", self.name, MIB] + ["--on", self.volume] * bool(self.volume)

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume == (self.volume or self.guest(model).volume)

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        guest, device, path = self.guest(model), reply.json["device"], reply.json["path"]
        number = int(device.removeprefix("disk."))
        image = image_on(guest, self.volume, os.path.basename(path))
        reply.require(number not in guest.machine.disks, f"{device} is in use",
                      f'.device != "{device}"')
        reply.require(image not in guest.machine.images, f"{path} is in use", f'.path != "{path}"')
        reply.expect(["applied"], ["live" if guest.host else "saved"])
        guest.machine.disks[number] = image
        guest.machine.images[image] = bytes(MIB)


class DiskCommand(Command):
    def choose_disk(self, guest: Guest, dice: Dice) -> None:
        self.name, self.number = guest.name, dice.one(sorted(guest.machine.disks))

    def image(self, model: Model) -> Image:
        return self.guest(model).machine.disks[self.number]

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.number not in self.guest(model).machine.disks:
            yield "there is no such disk"


class DiskExclude(DiskCommand):
    """Mostly of a disk on another volume, which then stays behind when its guest leaves."""

    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model, lambda guest: guest.machine.spans_volumes())
        self.name, anywhere = guest.name, dice.chance(0.2)
        self.number = dice.one(number for number, image in sorted(guest.machine.disks.items())
                               if image.volume or anywhere)
        self.value = "" if guest.machine.is_excluded(self.number) and dice.chance(0.3) else "no"
        self.words = ["set", self.name, f"disk.{self.number}.backup={self.value}"]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).machine.keys[f"disk.{self.number}.backup"] = self.value


class DiskGrow(DiskCommand):
    changes_device = True

    def __init__(self, model: Model, dice: Dice) -> None:
        self.choose_disk(dice.guest(model), dice)
        self.growth = dice.one((4096, 65536, 200 * 1024))
        self.words = ["disk", "grow", self.name, self.number, f"+{self.growth}"]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).machine.images[self.image(model)] += bytes(self.growth)


class DiskRemove(DiskCommand):
    """Of stopped guests only: without an operating system, a guest never releases a disk."""
    changes_device = True

    def __init__(self, model: Model, dice: Dice) -> None:
        self.choose_disk(dice.guest(model, lambda g: not g.host and len(g.machine.disks) > 1), dice)
        self.delete = dice.chance(0.6)
        self.words = ["disk", "remove", self.name, self.number] + ["--delete"] * self.delete

    def obstacles(self, model: Model) -> Iterator[str]:
        yield from super().obstacles(model)
        if self.delete and self.guest(model).in_snapshot(self.image(model)):
            yield "the disk has snapshots"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        machine = self.guest(model).machine
        image = machine.detach(self.number)
        if self.delete:
            del machine.images[image]


class DiskMove(DiskCommand):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.choose_disk(dice.guest(model), dice)
        self.volume = dice.volume()
        self.words = ["disk", "move", self.name, self.number, self.volume]

    def destination(self, model: Model) -> Image:
        return image_on(self.guest(model), self.volume, self.image(model).file)

    def obstacles(self, model: Model) -> Iterator[str]:
        yield from super().obstacles(model)
        if self.destination(model) in self.guest(model).machine.images:
            yield "the destination exists"

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume == self.volume

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        check_copied(reply, [self.guest(model).machine.images[self.image(model)]])
        self.apply_unanswered(model, lab)

    def apply_unanswered(self, model: Model, lab: Lab) -> None:
        self.guest(model).relocate(self.image(model), self.destination(model))


class Move(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name, self.volume = dice.guest(model).name, dice.volume()
        self.words = ["move", self.name, self.volume]

    def obstacles(self, model: Model) -> Iterator[str]:
        guest = self.guest(model)
        if guest.volume == self.volume:
            yield "it is on that volume"

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume == self.volume

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        check_copied(reply, list(self.guest(model).machine.local().images.values()))
        self.apply_unanswered(model, lab)

    def apply_unanswered(self, model: Model, lab: Lab) -> None:
        guest = self.guest(model)
        for image in [*guest.machine.images, *guest.aside()]:
            if image in guest.machine.disks.values() or guest.in_snapshot(image):
                guest.relocate(image, Image("", image.file))
        guest.volume = self.volume
