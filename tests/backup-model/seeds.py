# SPDX-License-Identifier: GPL-2.0-or-later
"""seeds.py DIRECTORY WEB-URL CERTIFICATE SEED...: runs these seeds in the cluster of cluster.sh.
It writes one line of JSON for each to descriptor 3."""
import json
import sys
import traceback
from collections import Counter
from pathlib import Path
from typing import Callable, Iterator

import steps_backup
import steps_change
import steps_restore
from actor import Actor
from dice import NotApplicable
from hosts import Fault, Hosts

MIB = 1 << 20

# Each kind of step, with its weight.  Those without one are planned by script().
STEPS: dict[str, tuple[Callable[[Actor], object], int]] = {
    "job run": (steps_backup.run_job, 22),
    "backup run": (steps_backup.run_manually, 8),
    "backup run --full": (steps_backup.run_full, 4),
    "guest write": (steps_backup.write, 2),
    "backup prune --keep": (steps_backup.prune, 4),
    "backup prune --job": (steps_backup.prune_job, 3),
    "backup prune --at": (steps_backup.prune_point, 4),
    "backup assign": (steps_backup.assign, 2),
    "backup accept": (steps_backup.accept, 8),
    "backup repair": (steps_backup.repair, 8),
    "backup copy": (steps_backup.copy, 4),
    "backup ls": (steps_backup.list_points, 5),
    "backup verify": (steps_backup.verify, 6),
    "restore --replace": (steps_restore.replace, 2),
    "restore --live that cannot start": (steps_restore.replace_without_start, 3),
    "live restore begins": (steps_restore.begin_live, 0),
    "live restore is completed": (steps_restore.complete_live, 0),
    "drill": (steps_restore.drill, 0),
    "disk add": (steps_change.add_disk, 1),
    "job set keep": (steps_change.set_keep, 2),
    "job set to": (steps_change.set_target, 2),
    "job set enabled": (steps_change.toggle_job, 2),
    "job delete and create": (steps_change.recreate_job, 3),
    "target set --url": (steps_change.set_url, 2),
    "flipped bit": (steps_change.flip_bit, 4),
    "lost pack": (steps_change.lose_pack, 2),
    "emptied target": (steps_change.empty_target, 2),
    "changed sector on the LUN": (steps_change.rot, 4),
    "write beside that sector": (steps_change.write_beside_rot, 4),
    "volume scrub": (steps_backup.scrub, 3),
    "manager is lost": (steps_change.lose_manager, 0),
    "manager returns": (steps_change.return_manager, 0),
}
ANY = ""

# The slow steps, and sequences that chance would rarely produce.  The last digit of a seed chooses.
EPISODES = {
    1: ["live restore begins", "job run", ANY, "job run", ANY, "backup prune --at",
        "live restore is completed", "job run"],
    2: ["drill", "job run"],
    3: ["manager is lost", "job run", ANY, "manager returns"],
    4: ["changed sector on the LUN", "job run", "backup run --full", "job run", "backup accept",
        "job run"],
    5: ["changed sector on the LUN", "write beside that sector", "job run", ANY, "backup repair",
        "job run"],
    6: ["changed sector on the LUN", "volume scrub", "job run", "backup accept", "volume scrub",
        "job run"],
    7: ["guest write", "backup run", "changed sector on the LUN", "emptied target", "job run",
        "backup run", "backup ls"],
    8: ["changed sector on the LUN", "volume scrub", "backup repair", "job run"],
}


class Seed:
    def __init__(self, hosts: Hosts, number: int) -> None:
        self.steps = dict.fromkeys(STEPS, 0)
        self.actor = Actor(hosts, number, Counter())
        self.episode = EPISODES.get(number % 10, [])

    def set_up(self) -> None:
        """Mostly, the jobs share a target."""
        actor, dice = self.actor, self.actor.dice
        size = 4 * MIB if "live restore begins" in self.episode else MIB
        steps_change.create_guest(actor, "web", size, can_start=True)
        if dice.chance(0.3):
            steps_change.create_guest(actor, "db", size, can_start=dice.chance(0.4))

        steps_change.add_target(actor, "nas")
        steps_change.add_target(actor, "vault")
        for word in ("nightly", "monthly", "weekly")[:dice.one((1, 2, 2, 2, 2, 3))]:
            target = "nas" if dice.chance(0.85) else "vault"
            steps_change.create_job(actor, actor.name(word), actor.name(target))

    def script(self) -> Iterator[str]:
        dice = self.actor.dice
        free = round(dice.triangular(12, 20, 12)) - len(self.episode) - len(self.actor.state.jobs)
        before = dice.randint(0, free)
        yield from [ANY] * before
        yield from self.episode
        yield from [ANY] * (free - before)

    def take(self, kind: str, step: Callable[[Actor], object]) -> None:
        actor = self.actor
        step(actor)
        self.steps[kind] += 1

        actor.judge.check_stored()
        actor.views.check(actor.any_host(), is_thorough=actor.dice.chance(0.2))

    def take_applicable(self, kind: str) -> None:
        weights = [weight for _, weight in STEPS.values()]
        while True:
            kind = kind or self.actor.dice.choices([*STEPS], weights)[0]
            try:
                return self.take(kind, STEPS[kind][0])
            except NotApplicable:
                kind = ANY

    def finish(self) -> None:
        """Once every folder has been listed, no loss excuses a claim any more."""
        actor = self.actor
        for folder in actor.state.folders:
            if any(chain.points or chain.vanished for chain in folder.chains.values()):
                steps_backup.look(actor, folder, None, verifies=False)
        actor.judge.check_stored()
        actor.views.check(actor.any_host(), is_thorough=True)

        for guest in actor.state.guests:
            actor.judge.compare_guest(guest, "a guest has changed")
            if not guest.may_be_held:
                actor.judge.await_no_alarm(guest)

    def run(self) -> None:
        self.set_up()
        for name in list(self.actor.state.jobs):
            self.take("job run", lambda actor: steps_backup.run_job(actor, name))
        for kind in self.script():
            self.take_applicable(kind)
        self.finish()

    def verdict(self) -> dict[str, object]:
        actor = self.actor
        result = {"seed": actor.seed, "steps": self.steps, "judgements": actor.counts}
        try:
            self.run()
        except Fault as fault:
            return result | {"kind": fault.kind, "fault": str(fault), "log": actor.log}
        except Exception:
            return result | {"kind": "the model has crashed", "fault": traceback.format_exc(),
                             "log": actor.log}
        return result


def main() -> None:
    directory, web_url, certificate, *numbers = sys.argv[1:]
    hosts = Hosts(Path(directory), web_url, certificate)
    with open(3, "w", buffering=1) as verdicts:
        for number in numbers:
            seed = Seed(hosts, int(number))
            print(json.dumps(seed.verdict()), file=verdicts)
            seed.actor.clean_up()


if __name__ == "__main__":
    main()
