# SPDX-License-Identifier: GPL-2.0-or-later
"""Suspending, and snapshots with memory."""
import os
from typing import Iterator

from command import Command
from dice import Dice
from lab import Lab
from model import Guest, Memory, Model
from reply import EACH, Reply
from scenarios import has_monitor, write_running

NAME = "with-memory"


class Suspend(Command):
    """Start resumes it."""

    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model, lambda guest: guest.host).name
        self.words = ["suspend", self.name]

    def obstacles(self, model: Model) -> Iterator[str]:
        if not self.guest(model).host:
            yield "it is not running"
        if not self.guest(model).machine.images:
            yield "it has no disk image"

    def may_fail(self, model: Model) -> bool:
        return self.guest(model).has_pending_device()

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume in self.guest(model).volumes()

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        guest = self.guest(model)
        guest.host, guest.memory = None, Memory(guest.machine.contents())


def lose_iso(model: Model, dice: Dice, lab: Lab, guest: Guest) -> bool:
    """Removes the image in its drive from the library, unless another guest has it too."""
    path = guest.machine.iso()
    if not path or sum(other.machine.iso() == path for other in model.owners()) > 1:
        return False
    lab.botella(dice.host(), "cdrom", "eject", guest.name).exited(0)
    lab.botella(dice.host(), "iso", "rm", os.path.basename(path)).exited(0)
    guest.machine.keys["cdrom.0.media"] = "ejected"
    model.isos.remove(path)
    return True


def memory_snapshot(model: Model, dice: Dice, lab: Lab) -> None:
    """It continues on any host, or nothing changes.  The snapshot is then deleted."""
    guest = dice.guest(model, lambda guest: has_monitor(guest) and guest.machine.disks
                       and not guest.has_pending_device())
    host = dice.one(host for host in model.site.hosts if host not in model.forbidden_hosts(guest))
    dice.focus, then = guest.name, guest.machine.copy()
    lab.botella(dice.host(), "snapshot", "create", guest.name, NAME, "--memory").exited(0)
    lab.botella(dice.host(), "snapshot", "set", guest.name, NAME, "--description", "d").exited(0)
    write_running(model, dice, lab)
    lab.botella(dice.host(), "stop", guest.name).exited(0)
    guest.host = None
    is_lost = dice.chance(0.5) and lose_iso(model, dice, lab, guest)
    reply = lab.botella(dice.host(), "rollback", guest.name, NAME, "--yes", "--on", host)
    if is_lost:
        reply.refused("its CD image is missing")
    else:
        reply.exited(0).expect(["resumed_on"], [host])
        guest.machine, guest.host = then, host
    reply = lab.query(dice.host(), "snapshot", "ls", guest.name)
    reply.expect([{"memory": True, "description": "d"}, "snapshot"], [NAME])
    if guest.uuid not in model.protected:  # or else a cycle may have taken a newer one
        reply.expect([{"current": True}, "snapshot"], [NAME])
    reply.require("botella-suspended" not in reply.pick([EACH, "snapshot"]),
                  "it counts as suspended", 'all(.snapshot != "botella-suspended")')
    lab.botella(dice.host(), "snapshot", "delete", guest.name, NAME).exited(0)
