# SPDX-License-Identifier: GPL-2.0-or-later
"""What an administrator does in the mixed model: commands for guests, and planned work."""
import time

from dice import NotApplicable
from faults import begin_site_fault, cycle_power, switch_off
from reply import Reply
from script import Mismatch
from stage import Stage

SHUTDOWN_S = 40
STAYS_DOWN_S = 30


def note_outcome(stage: Stage, name: str, reply: Reply, wanted: bool, must_work: bool) -> bool:
    if must_work:
        reply.exited(0)
    stage.world.guests[name].wanted = wanted if reply.status == 0 else None
    return reply.status == 0


def restart(stage: Stage) -> bool:
    """A stop and perhaps a start, on any host: also on one where the guest cannot run."""
    name = stage.dice.one(name for name in stage.world.guests if name != "app")
    stage.await_progress()
    if name in stage.look():
        reply = stage.lab.botella(stage.host(), "stop", name)
        if not note_outcome(stage, name, reply, False, stage.is_calm()) or stage.dice.chance(0.3):
            return reply.status == 0

    can_run = bool(stage.world.candidates(name, stage.look()))
    reply = stage.lab.botella(stage.host(), "start", name)
    return note_outcome(stage, name, reply, True, can_run and stage.is_calm())


def race(stage: Stage) -> None:
    """Two guests that must be apart are started at once."""
    if not stage.is_calm() or len(stage.world.maintenance) > 1:
        raise NotApplicable
    names = ("db", "web")
    stage.await_progress()
    for name in names:
        if name in stage.look():
            stage.run("stop", name)

    replies = stage.lab.at_once([(stage.host(), ("start", name)) for name in names])
    for name, reply in zip(names, replies):
        note_outcome(stage, name, reply, True, must_work=True)


def migrate(stage: Stage) -> bool:
    stage.await_progress()
    seen = stage.look()
    name = stage.dice.one(name for name in stage.world.wanted() if name in seen)
    to = stage.dice.one(sorted(stage.world.candidates(name, seen) - {seen[name][0].host}
                               - set(stage.world.hosts("uplink"))))
    reply = stage.lab.botella(stage.host(), "migrate", name, to)
    return reply.exited(*((0,) if stage.is_calm() else (0, 1, 3, 4))).status == 0


def maintenance(stage: Stage) -> None:
    """It lasts until the end of the round, when its alarm says how to end it."""
    if stage.world.maintenance:
        raise NotApplicable
    host = stage.host()
    stage.await_progress()
    stage.lab.botella(host, "host", "maintenance", host, "on").exited(0)
    stage.world.maintenance.add(host)


def reboot(stage: Stage) -> bool:
    """A rolling reboot of one host.  It may be refused, and its runner may die meanwhile."""
    if not stage.is_calm() or stage.world.maintenance or len(stage.world.faults) > 1:
        raise NotApplicable
    runner = stage.manager()
    host = stage.dice.one(host for host in stage.world.hosts(None) if host != runner)
    stage.await_progress()

    stage.lab.helper("let_reboot", host)
    reply = stage.lab.botella(runner, "host", "rolling", host, "--reboot", "--no-wait")
    reboots = reply.status == 0 and stage.lab.output("await_reboot", runner).strip() == "yes"
    if not reboots:
        stage.lab.helper("forbid_reboot", host)
        stage.lab.query(host, "host", "ls").expect([{"name": host}, "maintenance"], [False])
        return False

    stage.lab.helper("halt_host", host)
    loses_runner = runner not in stage.world.faults and stage.dice.chance(0.4)
    if loses_runner:
        switch_off(stage, runner)
        stage.is_planned = False
    stage.lab.helper("sleep", stage.dice.one((5, 30)))
    stage.boot(host)
    stage.lab.helper("await_reopened", host)
    return True


def shutdown(stage: Stage) -> None:
    """No guest may run after the deadline, also on a host that the command has not reached."""
    host = stage.manager()
    running = begin_site_fault(stage)
    reply = stage.lab.botella(host, "cluster", "shutdown", "--no-suspend",
                              "--timeout", f"{SHUTDOWN_S}s")
    if stage.is_calm():
        reply.exited(0)
        stage.lab.helper("entered_in_order", "shutting-down", *reversed(running))
    else:
        stage.lab.helper("sleep", SHUTDOWN_S)

    until = time.monotonic() + (0 if stage.is_calm() else STAYS_DOWN_S)
    while not (seen := stage.look()) and time.monotonic() < until:
        time.sleep(2)
    if seen:
        raise Mismatch(f"guests run after the shutdown: {seen}",
                       f"list_qemus {' '.join(stage.world.powered())}")
    cycle_power(stage, was_shut_down=True)

    # A guest that needs a host in maintenance stays down, which is critical.
    stage.is_planned &= set(running) <= set(stage.look())


WORK = {f"work-{step.__name__}": (step, weight) for step, weight in (
    (restart, 4), (race, 2), (migrate, 3), (maintenance, 2), (reboot, 2), (shutdown, 2))}
