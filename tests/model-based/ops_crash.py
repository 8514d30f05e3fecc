# SPDX-License-Identifier: GPL-2.0-or-later
"""Exit status 0 means that the effect is there, also if a QEMU or a host dies at the last step."""
from command import Command
from dice import Dice, NotApplicable
from lab import Lab
from model import Model
from scenarios import recover, require_link

# These commands need the QEMU that they find, so none can succeed once that is dead.
NEED_THEIR_QEMU = ("pause", "resume", "reset", "reboot", "shutdown")
# Where botellad stands still while the QEMU is killed, if not at "guest.wish".
PLACES = {"suspend": "memory.suspended"}


def qemu_dies(model: Model, dice: Dice, lab: Lab) -> None:
    """A change of the power state, whose QEMU dies before botellad notices.  The guest is then
    stopped, so that the model need not know what a failed command has left."""
    require_link(model)
    guest = dice.guest(model, lambda guest: guest.host and guest.machine.images
                       and not guest.has_pending_device())
    host, verb = str(guest.host), dice.one((*NEED_THEIR_QEMU, "stop", "suspend"))
    if verb == "resume":
        lab.botella(dice.host(), "pause", guest.name).exited(0)

    lab.helper("kill_qemu_at", host, guest.name, PLACES.get(verb, "guest.wish"))
    reply = lab.botella(dice.host(), verb, guest.name)
    lab.helper("await_qemu_killed", host)
    if verb in NEED_THEIR_QEMU:
        reply.refused("its QEMU was dead")
    elif not reply.status:
        lab.helper("has_no_qemu", host, guest.name)
        shown = lab.query(dice.host(), "list", "--refresh")
        shown.expect([{"name": guest.name}, "state"], ["stopped"])
        shown.expect([{"name": guest.name}, "wanted"], ["stopped"])
        shown.expect([{"name": guest.name}, "suspended"], [verb == "suspend" or None])
        if verb == "suspend":
            lab.botella(dice.host(), "resume", guest.name).exited(0).expect(["resumed"], [True])

    lab.botella(dice.host(), "stop", guest.name).exited(0, 3)
    lab.helper("forget_crashes", host)
    guest.host = guest.memory = None


def host_dies(model: Model, dice: Dice, lab: Lab, command: Command) -> None:
    """The host that has done the work dies right after the answer.  The checks of the step then
    require the whole effect."""
    require_link(model)
    if command.is_alone(model) or any(guest.apart for guest in model.guests.values()):
        raise NotApplicable  # a rule might leave a guest down

    asked = dice.host()
    reply = lab.botella(asked, *command.words)
    worker = reply.json.get("host") if isinstance(reply.json, dict) else None
    dead = worker if worker in model.site.hosts else asked
    lab.helper("kill_host", dead)
    command.judge(model, reply, lab)
    recover(model, dice, lab, dead)
    lab.helper("await_moves", dead)
