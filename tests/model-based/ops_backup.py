# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands for backups, jobs and restores."""
from copy import deepcopy
from typing import Iterator

from command import Command
from dice import TAGS, Dice
from lab import TARGET, VOLUMES, Lab
from model import Image, Job, Model, Point
from points import add_points, remove_points
from reply import EACH, Reply


class Backup(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name, self.keep = dice.guest(model).name, dice.one((0, 1, 2, 3, 7))
        self.words = ["backup", "run", self.name, "--to", TARGET] + ["--full"] * dice.chance(0.15)
        self.words += ["--keep", self.keep] * bool(self.keep)

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        add_points(model, reply, [self.guest(model)], self.keep)


class Prune(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.uuid, self.keep = dice.one(model.points.values()).guest.uuid, dice.randint(1, 2)
        self.words = ["backup", "prune", self.uuid, "--from", TARGET, "--keep", self.keep]

    def may_fail(self, model: Model) -> bool:
        return any(map(model.is_damaged, model.points_of(self.uuid)))

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        remove_points(model, reply, ["guests", EACH, "removed", EACH], self.uuid, self.keep)


class JobDefine(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.job = dice.one(("nightly", "weekly"))
        tag = dice.one(TAGS) if dice.chance(0.5) else ""
        names = [] if tag else sorted({dice.guest(model).name for _ in range(2)})
        self.settings = Job(tag, frozenset(model.guests[n].uuid for n in names), dice.randint(1, 4))
        self.words = ["job", "set" if self.job in model.jobs else "create", self.job,
                      "schedule=manual", f"to={TARGET}", f"keep={self.settings.keep}",
                      f"tag={tag}", f"guests={','.join(names)}"]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        model.jobs[self.job] = self.settings


class JobRun(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.job = dice.one(name for name, job in model.jobs.items() if model.selected_by(job))
        self.words = ["job", "run", self.job]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        job = model.jobs[self.job]
        add_points(model, reply, model.selected_by(job), job.keep)


class RestoreCommand(Command):
    """It keeps a copy of its point, which a concurrent command may prune once it has been read."""
    point: Point

    def may_fail(self, model: Model) -> bool:
        return model.is_damaged(self.point)


class Restore(RestoreCommand):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.point, self.volume = deepcopy(dice.one(model.points.values())), dice.one(VOLUMES)
        self.uuid, self.keep_identity = self.point.guest.uuid, dice.chance(0.3)
        self.new_name = dice.new_guest(model, self.volume)
        self.words = ["restore", self.uuid, "--from", TARGET, "--at", self.point.id, "--as",
                      self.new_name, "--volume", self.volume]
        self.words += ["--keep-identity"] * self.keep_identity

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.keep_identity and model.by_uuid(self.uuid):
            yield "a guest has that UUID"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        guest = deepcopy(self.point.guest)
        guest.name, guest.volume = self.new_name, self.volume
        if self.keep_identity:
            model.guests[guest.name] = guest
        else:
            guest.uuid = reply.learn("uuid", ["uuid"])
            self.add_guest(model, reply, guest)


class Replace(RestoreCommand):
    needs_stopped = True

    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model, lambda guest: model.points_of(guest.uuid))
        self.name, self.point = guest.name, deepcopy(dice.one(model.points_of(guest.uuid)))
        self.volume = guest.volume
        self.words = ["restore", self.name, "--from", TARGET, "--at", self.point.id, "--replace",
                      "--volume", guest.volume]

    def refusal(self, model: Model) -> str | None:
        """Once the name is free, it is a plain restore."""
        return super().refusal(model) if self.name in model.guests else None

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.guest(model).volume != self.volume:
            yield "it is on another volume"
        saved = self.point.guest.machine
        if any(Image("", image.file) not in saved.images
               for image in self.guest(model).machine.disks.values()):
            yield "it has a disk that the restore point lacks"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        reply.expect(["replaced"], [self.name in model.guests])
        if self.name not in model.guests:
            guest = deepcopy(self.point.guest)
            guest.name, guest.volume = self.name, self.volume
            guest.uuid = reply.learn("uuid", ["uuid"])
            self.add_guest(model, reply, guest)
            return
        guest = self.guest(model)
        if model.has_bin:
            model.bin[reply.learn("entry", ["bin"])] = deepcopy(guest)
        guest.machine, guest.snapshots = self.point.guest.machine.copy(), {}
