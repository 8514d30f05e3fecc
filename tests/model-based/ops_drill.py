# SPDX-License-Identifier: GPL-2.0-or-later
"""Drills.  They change nothing in the model, so the checks after the step must find everything as
it was.  The guests have no operating system, so none may be proven."""
from dice import Dice, NotApplicable
from lab import Lab
from model import Model
from reply import EACH
from scenarios import recover, require_link, victims_of


def choose(model: Model, dice: Dice, lab: Lab, host: str) -> tuple[str, str, list[str]]:
    """Returns the source, the UUID of the guest, and the words of the command."""
    require_link(model)
    if lab.query(host, "drill", "report").status:
        raise NotApplicable  # an older release

    guests = model.guests.values()
    source, uuid, options = dice.one([
        *(("backup", guest.uuid, ["--from", model.site.target])
          for guest in guests if model.points_of(guest.uuid)
          and not any(map(model.is_damaged, model.points_of(guest.uuid)))),
        *(("failover", guest.uuid, []) for guest in guests if guest.host),
    ])
    return source, uuid, ["drill", "run", source, uuid, *options, "--timeout", "1s"]


def forget(model: Model, lab: Lab, source: str, uuid: str) -> None:
    for host in model.site.hosts:
        lab.helper("await_no_copies", host)
    for host in model.site.hosts:
        lab.botella(host, "drill", "forget", source, uuid).exited(0, 1)


def drill(model: Model, dice: Dice, lab: Lab) -> None:
    host = dice.host()
    source, uuid, words = choose(model, dice, lab, host)
    reply = lab.botella(host, *words)
    reply.refused("the guest has no operating system")
    reply.expect(["drills", {"outcome": "proven"}, "guest"], [])
    reply.require(reply.pick(["drills", EACH]) or reply.pick(["skipped", EACH]),
                  "the guest is not mentioned", ".drills + .skipped | length > 0")
    forget(model, lab, source, uuid)


def drill_with_crash(model: Model, dice: Dice, lab: Lab) -> None:
    """The host that directs the drill is killed.  For a backup, it also runs the copy."""
    dead = dice.host()
    source, uuid, words = choose(model, dice, lab, dead)
    victims_of(model, dead)
    lab.helper("kill_host_during", dead, dice.randint(5, 250) / 100, *words)
    lab.helper("await_no_copies", dice.host(other_than=dead))
    recover(model, dice, lab, dead)
    forget(model, lab, source, uuid)
