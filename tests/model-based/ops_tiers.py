# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands for guests whose files are on both volumes, and moves of disks that have snapshots."""
from dice import Dice, NotApplicable
from model import Model
from ops_disk import DiskMove, Move
from ops_snapshot import Clone, Rollback, Snapshot, SnapshotCommand, SnapshotDelete


class SpreadSnapshot(Snapshot):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model, lambda guest: guest.machine.spans_volumes()).name
        self.snapshot, self.partial = dice.one(("s1", "s2", "s3")), False
        self.words = ["snapshot", "create", self.name, self.snapshot]


class OfSpreadSnapshot(SnapshotCommand):
    def choose_snapshot(self, model: Model, dice: Dice) -> None:
        super().choose_snapshot(model, dice)
        if not any(image.volume for image in self.source(model).images):
            raise NotApplicable


class SpreadDelete(OfSpreadSnapshot, SnapshotDelete):
    pass


class SpreadRollback(OfSpreadSnapshot, Rollback):
    pass


class SpreadClone(Clone):
    def __init__(self, model: Model, dice: Dice) -> None:
        super().__init__(model, dice)
        if not self.source(model).spans_volumes():
            raise NotApplicable


class HistoryDiskMove(DiskMove):
    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model, lambda guest: guest.snapshots)
        self.name = guest.name
        self.number = dice.one(n for n, image in sorted(guest.machine.disks.items())
                               if guest.in_snapshot(image))
        self.volume = dice.volume(other_than=self.image(model).volume or guest.volume)
        self.words = ["disk", "move", self.name, self.number, self.volume]


class HistoryMove(Move):
    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model, lambda guest: guest.snapshots)
        self.name, self.volume = guest.name, dice.volume(other_than=guest.volume)
        self.words = ["move", self.name, self.volume]
