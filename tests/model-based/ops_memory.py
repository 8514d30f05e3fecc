# SPDX-License-Identifier: GPL-2.0-or-later
"""Suspending, and snapshots with memory.  Each scenario removes the snapshot that it has made."""
from dice import Dice
from lab import HOSTS, Lab
from model import Guest, Model
from reply import EACH
from scenarios import write, write_running

NAME = "with-memory"


def running_guest(model: Model, dice: Dice) -> tuple[Guest, str]:
    """Returns a guest, to which the dice are then confined, and a host that may run it."""
    guest = dice.guest(model, lambda guest: guest.host and not guest.machine.spans_volumes())
    host = dice.one(host for host in HOSTS if host not in model.forbidden_hosts(guest))
    dice.focus = guest.name
    return guest, host


def suspend(model: Model, dice: Dice, lab: Lab) -> None:
    """It continues on any host, unless a disk has been written meanwhile."""
    guest, host = running_guest(model, dice)
    lab.botella(dice.host(), "suspend", guest.name).exited(0)
    guest.host = None
    lab.query(dice.host(), "list").expect([{"name": guest.name}, "suspended"], [True])
    before = dict(guest.machine.images)
    if dice.chance(0.3):
        write(model, dice, lab)
        reply = lab.botella(dice.host(), "resume", guest.name, "--on", host)
        if guest.machine.images != before:
            reply.refused("a disk has changed")
        if reply.status:
            lab.botella(dice.host(), "start", guest.name, "--on", host,
                        "--discard-memory").exited(0).expect(["resumed"], [None])
    else:
        lab.botella(dice.host(), "resume", guest.name, "--on", host).exited(0).expect(
            ["resumed"], [True])
    guest.host = host


def memory_snapshot(model: Model, dice: Dice, lab: Lab) -> None:
    guest, host = running_guest(model, dice)
    then = guest.machine.copy()
    lab.botella(dice.host(), "snapshot", "create", guest.name, NAME, "--memory").exited(0)
    lab.botella(dice.host(), "snapshot", "set", guest.name, NAME, "--description", "d").exited(0)
    write_running(model, dice, lab)
    lab.botella(dice.host(), "stop", guest.name).exited(0)
    lab.botella(dice.host(), "rollback", guest.name, NAME, "--yes", "--on", host).exited(0).expect(
        ["resumed_on"], [host])
    guest.machine, guest.host = then, host
    reply = lab.query(dice.host(), "snapshot", "ls", guest.name)
    reply.expect([{"current": True, "memory": True, "description": "d"}, "snapshot"], [NAME])
    reply.require("botella-suspended" not in reply.pick([EACH, "snapshot"]),
                  "it still counts as suspended", 'all(.snapshot != "botella-suspended")')
    lab.botella(dice.host(), "snapshot", "delete", guest.name, NAME).exited(0)
