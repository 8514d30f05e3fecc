# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands that delete guests and bring them back."""
from typing import Iterator

from command import Command
from dice import Dice, NotApplicable
from lab import Lab
from model import Model
from reply import Reply
from settle import revived


class Delete(Command):
    needs_stopped = True

    def __init__(self, model: Model, dice: Dice) -> None:
        if len(model.guests) < 3:
            raise NotApplicable
        self.name = dice.guest(model).name
        self.purge = dice.chance(0.3) and model.has_bin
        self.words = ["delete", self.name, "--all", "--yes"] + ["--purge"] * self.purge

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        guest = model.guests.pop(self.name)
        reply.expect(["left"], [[]])
        model.deleted.add(guest.uuid)
        model.sent.pop(guest.uuid, None)
        if model.has_bin and not self.purge:
            model.bin[reply.learn("entry", ["bin"])] = guest


class Purge(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.entry = dice.one(model.bin)
        self.uuid = model.bin[self.entry].uuid
        self.words = ["bin", "purge", self.entry, "--yes"]

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.entry not in model.bin:
            yield "it is not in the recycle bin"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        del model.bin[self.entry]


class Undelete(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.entry = dice.one(model.bin)
        guest = model.bin[self.entry]
        self.uuid, self.new_name = guest.uuid, dice.new_guest(model, guest.volume)
        self.words = ["undelete", self.entry]
        if guest.name in model.guests or dice.chance(0.3):
            self.words += ["--as", self.new_name]
        else:
            self.new_name = guest.name

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.entry not in model.bin:
            yield "it is not in the recycle bin"
        elif model.by_uuid(model.bin[self.entry].uuid):
            yield "a guest has its UUID"
        elif self.uuid in model.replicas:
            yield "a replica has its UUID"

    def is_alone(self, model: Model) -> bool:
        return model.is_elsewhere(self.uuid)

    def follow_up(self, model: Model, lab: Lab) -> None:
        revived(model, lab, model.guests[self.new_name])

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        guest = model.guests[self.new_name] = model.bin.pop(self.entry)
        guest.name = self.new_name
