# SPDX-License-Identifier: GPL-2.0-or-later
"""One random sequence: chooses each step, runs it and checks the result."""
import re
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from copy import deepcopy
from itertools import permutations, product

from checks import CHECKS, SITE_CHECKS, Check, points
from command import Command
from dice import Dice, NotApplicable
from lab import FAR, MAIN, Lab
from model import Link, Model
from operations import OPERATIONS
from ops_crash import host_dies
from scenarios import recover, victims_of
from script import Mismatch
from settle import settle

Totals = Counter[tuple[str, bool]]  # by operation, and whether it succeeded
TRIES = 20
GROUPS = ("parallel", "race", "race-set")
COMMANDS_WHILE_FULL = 4
NO_ROOM = re.compile(r"[Nn]o space left|needed|needs \d")


class Sequence:
    def __init__(self, lab: Lab, seed: int, weights: dict[str, int], without: set[str],
                 totals: Totals) -> None:
        self.lab, self.seed, self.totals = lab, seed, totals
        self.operations = {name: op._replace(weight=weights.get(name, op.weight))
                           for name, op in OPERATIONS.items() if name not in without}
        self.checks = [check for name, check in CHECKS.items() if name not in without]
        self.site_checks: list[Check] = []
        features = (lab.query("h1", "undelete", "--help").status == 0,
                    "--salvage" in lab.query("h1", "restore", "--help").output,
                    "--deleted" in lab.query("h1", "site", "failover", "--help").output,
                    "--force" in lab.query("h1", "restore", "--help").output,
                    "--job" in lab.query("h1", "backup", "prune", "--help").output)
        self.model = Model(MAIN, *features, Link())  # that of the present step's site
        if any(name.startswith("site-") for name in self.operations):
            lab.helper("far_up")
            self.model.peer = Model(FAR, *features, self.model.link, self.model)
            self.site_checks = [check for name, check in SITE_CHECKS.items() if name not in without]
        self.deck: list[str] = []
        self.steps = 0

    def step(self) -> None:
        """Plays the first applicable card of a shuffled deck, so that short runs try everything."""
        self.steps += 1
        self.lab.script.comment(f"step {self.steps}")
        dice = Dice(f"{self.seed}/{self.steps}")
        sites = sorted(self.model.sites(), key=lambda model: model.site.name)
        for _ in range(TRIES):
            dice.shuffle(sites)
            for name, self.model in product(dict.fromkeys(self.deck), sites):
                with suppress(NotApplicable):
                    dice.focus, dice.site, dice.touched = None, self.model.site, []
                    succeeded = self.play(name, dice)
                    self.reconcile(name, dice)
                    self.totals[name, succeeded] += 1
                    self.deck.remove(name)
                    # Not forever: only another card may make it possible.
                    if not succeeded and name not in self.deck and self.totals[name, False] % 4:
                        self.deck.append(name)
                    return
            cards = [name for name, op in self.operations.items() for _ in range(op.weight)]
            self.deck = list(dict.fromkeys(self.deck)) + dice.sample(cards, len(cards))
        raise Mismatch("no operation is applicable")

    def play(self, name: str, dice: Dice) -> bool:
        operation, succeeded = self.operations[name], True
        if operation.scenario:
            operation.scenario(self.model, dice, self.lab)
            for guest in dice.touched:  # a cycle may have seen it halfway
                self.model.sent.pop(guest.uuid, None)
        elif operation.command:
            command = self.choose(name, dice, allow_refusal=dice.chance(0.2))
            reply = self.lab.botella(dice.host(), *command.words)
            succeeded = command.judge(self.model, reply, self.lab)
            if succeeded:
                command.follow_up(self.model, self.lab)
        elif name == "crash-during":
            self.crash(dice)
        elif name == "crash-host":
            host_dies(self.model, dice, self.lab, self.choose(dice.one(
                n for n, op in self.operations.items()
                if op.command and op.concurrent and not n.startswith("site-")), dice))
        elif name == "full":
            self.while_full(dice)
        else:
            return self.run_group(self.choose_group(name, dice), dice, contended=name == "race")
        settle(self.model, self.lab)
        self.check(self.model, dice.host(), self.checks + self.site_checks)
        return succeeded

    def reconcile(self, name: str, dice: Dice) -> None:
        """The other site is checked after the steps that can change its guests."""
        if self.model.peer:
            settle(self.model, self.lab)
            if name in GROUPS:
                self.check(self.model, dice.host(), self.site_checks)
            if name.startswith("site-") or name in ("undelete", "restore"):
                self.check(self.model.peer, dice.choice(self.model.peer.site.hosts),
                           self.checks + self.site_checks)

    def choose(self, name: str, dice: Dice, allow_refusal: bool = False) -> Command:
        for _ in range(TRIES):
            with suppress(NotApplicable):
                command = self.operations[name].command(self.model, dice)
                if allow_refusal or not command.refusal(self.model):
                    return command
        raise NotApplicable

    def choose_group(self, kind: str, dice: Dice) -> list[tuple[str, Command]]:
        """'parallel' is about different guests, 'race' about one, 'race-set' only sets its keys."""
        names = [name for name, op in self.operations.items() if op.command and op.concurrent
                 and (kind != "race-set" or name == "set")]
        dice.focus = None if kind == "parallel" else dice.guest(self.model).name
        group: list[tuple[str, Command]] = []
        for _ in range(TRIES):
            with suppress(NotApplicable):
                name = group[0][0] if group and dice.chance(0.2) else dice.one(names)
                command = self.choose(name, dice)
                if not command.is_alone(self.model) and all(
                        self.can_combine(kind, (name, command), other) for other in group):
                    group.append((name, command))
            if len(group) == len(dice.site.hosts):
                return group
        raise NotApplicable

    def can_combine(self, kind: str, *pair: tuple[str, Command]) -> bool:
        names, (one, other) = zip(*pair)
        if one.new_name and one.new_name == other.new_name:
            return False  # two volumes may each have a guest of that name; the model may not
        if kind == "parallel":
            return one.subjects(self.model).isdisjoint(other.subjects(self.model))
        if kind == "race-set":
            return set(one.values).isdisjoint(other.values)  # so that no lost update is hidden
        if set(names) == {"disk-exclude", "disk-remove"}:
            return False  # the key could be set for a disk that is gone
        return set(names) != {"start", "disk-remove"}  # the removal could stay pending

    def run_group(self, group: list[tuple[str, Command]], dice: Dice, contended: bool) -> bool:
        """The result must be that of the commands in some order.  If they are contended, any of
        them may be refused instead."""
        hosts = dice.sample(dice.site.hosts, len(dice.site.hosts))
        replies = self.lab.at_once([(host, c.words) for host, (_, c) in zip(hosts, group)])
        mismatches = []
        for order in permutations(zip(group, replies)):
            model, judged = deepcopy(self.model), False
            try:
                results = [(name, command.judge(model, reply, self.lab, contended))
                           for (name, command), reply in order]
                judged = True
                self.check(model, hosts[0])
                if any(name.startswith("site-") for name, _ in group):
                    settle(model, self.lab)
                    self.check(model, hosts[0], self.site_checks)
                    # Only the replicas tell whether a cycle came before a change or after it.
                    self.check(model.other, model.other.site.hosts[0], self.site_checks)
            except Mismatch as mismatch:
                mismatches.insert(0 if judged else len(mismatches), mismatch)
                continue
            self.model = model
            self.totals.update(results)
            return any(succeeded for _, succeeded in results)
        raise Mismatch("\n".join([
            "no order of these commands explains the result:",
            *(f"  {r.command}: exit status {r.status} {r.errors.strip()}" for r in replies),
            *dict.fromkeys(map(str, mismatches))]), *mismatches[0].lines)

    def crash(self, dice: Dice) -> None:
        """A command whose host is killed must have its whole effect, or none."""
        command = self.choose(dice.one(n for n, op in self.operations.items() if op.interruptible),
                              dice)
        dead = command.guest(self.model).host or dice.host()
        victims_of(self.model, dead)
        self.lab.helper("kill_host_during", dead, dice.randint(2, 30) / 100, *command.words)
        recover(self.model, dice, self.lab, dead)
        self.lab.helper("await_moves", dead)
        self.lab.botella(dead, "list", "--refresh").exited(0)
        try:
            self.check(self.model, dead)
        except Mismatch as mismatch:
            self.lab.script.comment(f"It has had some effect: {mismatch}")
            command.apply_unanswered(self.model, self.lab)

    def while_full(self, dice: Dice) -> None:
        """A command has its whole effect, or none if it adds something to the full volume."""
        model, lab, volume = self.model, self.lab, dice.guest(self.model).volume
        names = [name for name, op in self.operations.items()
                 if op.command and not name.startswith(("site-", "job-"))]
        kind, played = dice.one(("data", "files")), 0
        for name in dice.sample(names, len(names)):
            if model.bin:  # the model cannot tell how much of it would give way
                lab.botella(dice.host(), "bin", "purge", "--all", "--yes").exited(0)
                model.bin.clear()
            try:
                command = self.choose(name, dice)
            except NotApplicable:
                continue
            if command.is_alone(model):
                continue
            lab.helper("fill_volume", dice.host(), volume, kind)
            reply = lab.botella(dice.host(), *command.words)
            if (reply.status and command.needs_room(model, volume)
                    and NO_ROOM.search(reply.output + reply.errors)):
                reply.refused("the volume is full")
            else:
                command.judge(model, reply, lab)
            self.totals[name, not reply.status] += 1
            self.check(model, dice.host(), [check for check in self.checks if check is not points])
            if (played := played + 1) == COMMANDS_WHILE_FULL:
                break
        lab.helper("free_volume", dice.host(), volume)

    def check(self, model: Model, host: str, checks: list[Check] | None = None) -> None:
        """All at once, but for the trial restores, whose guest the others must not see."""
        checks = self.checks if checks is None else checks
        try:
            with ThreadPoolExecutor() as pool:
                list(pool.map(lambda check: check(model, self.lab, host),
                              [check for check in checks if check is not points]))
            if points in checks:
                points(model, self.lab, host)
        except OSError as error:
            raise Mismatch(f"{host}: {error}") from error

    def finish(self) -> None:
        """Restores every point once more, and checks the file systems."""
        self.lab.script.comment("the end")
        for model in self.model.sites():
            for point in model.points.values():
                point.restored_from = None
            for guest in model.guests.values():
                if guest.host:
                    self.lab.botella(guest.host, "stop", guest.name).exited(0)
                    guest.host = None
        settle(self.model, self.lab)
        for model in self.model.sites():
            model.inspected.clear()
            for host in model.site.hosts:
                self.check(model, host, self.checks + self.site_checks)
        for model in self.model.sites():
            for volume in model.site.volumes:
                self.lab.helper("check_volume", volume)
