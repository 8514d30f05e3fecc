# SPDX-License-Identifier: GPL-2.0-or-later
"""An operation that is one botella command."""
from typing import Iterator

from dice import Dice
from lab import Lab
from model import Guest, Model
from reply import Reply


class Command:
    """The constructor chooses the arguments.  A command refers to guests by name and keeps no part
    of the model, so that concurrent ones can be applied to copies of it in any order."""

    words: list[object]  # after "botella"
    name = ""  # the guest that must exist
    uuid = ""  # without a name: the guest whose backup or recycle bin entry it uses
    new_name = ""  # the name that must be free
    needs_stopped = False
    changes_device = False  # which a suspended guest does not allow

    def __init__(self, model: Model, dice: Dice) -> None:
        raise NotImplementedError

    def obstacles(self, model: Model) -> Iterator[str]:
        """The reasons for which it must be refused, beyond those of refusal()."""
        return iter(())

    def may_fail(self, model: Model) -> bool:
        """Whether both outcomes are right, as with a backup that is damaged somewhere."""
        return False

    def needs_room(self, model: Model, volume: str) -> bool:
        """Whether it may be refused, without any effect, while that volume is full."""
        return False

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        """Changes the model after a success."""
        raise NotImplementedError

    def apply_unanswered(self, model: Model, lab: Lab) -> None:
        """As apply(), for an interruptible command whose host died before it could answer."""
        raise NotImplementedError

    def is_alone(self, model: Model) -> bool:
        """Whether it needs follow_up(), and so cannot run at the same time as others."""
        return False

    def follow_up(self, model: Model, lab: Lab) -> None:
        """Further commands after a success."""

    def guest(self, model: Model) -> Guest:
        return model.guests[self.name]

    def subjects(self, model: Model) -> set[str]:
        """The UUIDs that it concerns.  Commands without a common one must not hinder each other."""
        if self.name:
            return {self.guest(model).uuid} | self.guest(model).apart
        return {self.uuid} - {""}

    def refusal(self, model: Model) -> str | None:
        if self.name and self.name not in model.guests:
            return f"{self.name} does not exist"
        if self.new_name in model.guests:
            return f"{self.new_name} exists"
        if self.needs_stopped and self.guest(model).host:
            return f"{self.name} is running"
        if self.changes_device and self.guest(model).memory:
            return f"{self.name} is suspended"
        return next(self.obstacles(model), None)

    def judge(self, model: Model, reply: Reply, lab: Lab, contended: bool = False) -> bool:
        """Checks the exit status, updates the model, and returns whether it succeeded."""
        why = self.refusal(model)
        if why or (reply.status and (contended or self.may_fail(model))):
            reply.refused(why or "")
            return False
        self.apply(model, reply.exited(0), lab)
        return True

    def add_guest(self, model: Model, reply: Reply, guest: Guest) -> None:
        """For a guest that must have a new identity."""
        known = [*model.guests.values(), *model.bin.values(),
                 *(point.guest for point in model.points.values())]
        reply.require(all(guest.uuid != other.uuid for other in known), "the UUID is not new",
                      f'tojson | contains("{guest.uuid}") | not')
        model.guests[guest.name] = guest
