# SPDX-License-Identifier: GPL-2.0-or-later
"""The mixed model.  In each round, faults meet commands and each other.  Guests must run while the
faults last, and after the repair the alarms' own advice must clear them."""
from contextlib import suppress
from functools import partial
from typing import Callable

from dice import NotApplicable
from faults import FAULTS
from lab import Lab
from members import MEMBERS, Members
from sequence import Totals
from stage import Stage
from work import WORK

MIXED = [*FAULTS, *WORK, *MEMBERS]
JOB_ALARMS = ("job.failed", "job.warnings")  # the next run clears them
TRIES = 30  # draws for one round
PLANNED = 0.15  # the share of rounds that have only planned work


class Mixed:
    def __init__(self, lab: Lab, seed: int, weights: dict[str, int], without: set[str],
                 totals: Totals) -> None:
        self.lab, self.totals, self.steps = lab, totals, 0
        self.stage = Stage(lab, seed)
        self.members = Members(self.stage)
        self.deck: dict[str, tuple[Callable[[], bool | None], int]] = {}
        for name, (step, weight) in (FAULTS | WORK).items():
            self.deck[name] = partial(step, self.stage), weights.get(name, weight)
        for name, (method, weight) in MEMBERS.items():
            self.deck[name] = partial(method, self.members), weights.get(name, weight)
        for name in without:
            self.deck.pop(name, None)
        self.recover()

    def draw(self, names: list[str]) -> bool:
        """Returns whether the operation was applicable."""
        name = self.stage.dice.choices(names, [self.deck[name][1] for name in names])[0]
        self.lab.script.comment(f"round {self.steps}: {name}")
        with suppress(NotApplicable):
            self.totals[name, self.deck[name][0]() is not False] += 1
            return True
        return False

    def step(self) -> None:
        stage, dice = self.stage, self.stage.dice
        work = [name for name in self.deck if name in WORK]
        stage.is_planned = bool(work) and (dice.chance(PLANNED) or len(work) == len(self.deck))
        names = work if stage.is_planned else list(self.deck)
        self.steps += 1
        self.lab.helper("told_mark")

        left = dice.randint(1, 2) if stage.is_planned else dice.randint(4, 8)
        for _ in range(TRIES):
            left -= self.draw(names)
            if not left:
                break

        stage.await_progress()
        for fault in stage.world.faults.values():
            stage.told(*fault.patterns)
        stage.is_planned &= not stage.world.faults
        self.recover()
        if stage.is_planned:
            self.lab.helper("told_nothing_critical")

    def recover(self) -> None:
        stage, world = self.stage, self.stage.world
        self.lab.script.comment(f"round {self.steps}: repair")
        hosts = stage.dice.sample(list(world.faults), len(world.faults))
        # A host can join only while the others work.
        for host in sorted(hosts, key=lambda host: world.faults[host].kind == "removed"):
            world.faults[host].repair()
        world.faults.clear()

        self.lab.helper("await_mounts", "fast")
        self.members.meet()
        for name, guest in world.guests.items():
            if guest.wanted is None:
                self.lab.helper("stop_guest", name)
                guest.wanted = False

        if world.maintenance:
            self.lab.helper("await_alarm", min(stage.managers), "host.maintenance")
        stage.follow_advice(*JOB_ALARMS)
        world.maintenance.clear()
        stage.await_progress()
        self.members.settle()
        stage.follow_advice()
        self.lab.helper("told_all_clear", "failover[.]plan_gap")

    def finish(self) -> None:
        self.lab.helper("told_mark")
        self.lab.helper("sleep", 30)
        self.lab.helper("told_nothing", self.stage.expected_alarm())
