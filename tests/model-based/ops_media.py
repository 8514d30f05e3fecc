# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands for the ISO library and the CD drive."""
import os
from typing import Iterator

from command import Command
from dice import Dice
from lab import DATA, Lab
from model import Model
from reply import Reply


class IsoAdd(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        volume = dice.volume()
        self.path = f"/vmfs/{volume}/iso/{volume}.iso"
        self.words = ["iso", "add", DATA / "image.iso", f"{volume}.iso", "--volume", volume]

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.path in model.isos:
            yield "the image exists"

    def needs_room(self, model: Model, volume: str) -> bool:
        return self.path.startswith(f"/vmfs/{volume}/")

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        model.isos.add(self.path)


class IsoRemove(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.path = dice.one(sorted(model.isos))
        self.words = ["iso", "rm", os.path.basename(self.path)]

    def obstacles(self, model: Model) -> Iterator[str]:
        for guest in model.owners():
            if guest.machine.iso() == self.path:
                yield f"it is in the drive of {guest.name}"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        model.isos.remove(self.path)


class Insert(Command):
    changes_device = True

    def __init__(self, model: Model, dice: Dice) -> None:
        self.name, self.path = dice.guest(model).name, dice.one(sorted(model.isos))
        self.words = ["cdrom", "insert", self.name, os.path.basename(self.path)]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).machine.keys |= {"cdrom.0.file": self.path, "cdrom.0.media": ""}


class Eject(Command):
    changes_device = True

    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model, lambda guest: guest.machine.iso()).name
        self.words = ["cdrom", "eject", self.name]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).machine.keys["cdrom.0.media"] = "ejected"
