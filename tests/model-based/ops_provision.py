# SPDX-License-Identifier: GPL-2.0-or-later
"""create --start: the guest runs, or it does not exist."""
from typing import Iterator

from dice import Dice
from lab import Lab
from model import Model
from ops_guest import Create
from reply import Reply


class Provision(Create):
    def __init__(self, model: Model, dice: Dice) -> None:
        super().__init__(model, dice)
        self.mistyped = dice.chance(0.4)
        self.words += ["--start"] + ["nic.1.network=br9"] * self.mistyped

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.mistyped:
            yield "its bridge does not exist"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        super().apply(model, reply, lab)
        reply.expect(["state"], ["running"])
        model.guests[self.new_name].run_on(*reply.pick(["host"]))
