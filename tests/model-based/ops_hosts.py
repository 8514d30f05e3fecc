# SPDX-License-Identifier: GPL-2.0-or-later
"""Questions about a host.  The lab's hosts have no ifupdown, so their networks cannot change."""
from dice import Dice
from lab import Lab
from model import Model
from reply import EACH


def facts(model: Model, dice: Dice, lab: Lab) -> None:
    host = dice.host()
    reply = lab.botella(dice.host(), "host", "facts", host).exited(0)
    reply.expect(["host"], [host])
    reply.expect(["luns", EACH, "volume"], model.site.volumes)
    reply.expect(["luns", EACH, "paths", EACH, "state"], ["up"] * len(model.site.volumes))
    reply = lab.botella(dice.host(), "interface", "ls", host).exited(0)
    reply.expect(["interfaces", {"name": "br0"}, "ports"], [["lan0"]])
    lab.botella(dice.host(), "interface", "remove", host, "br0", "--yes").refused(
        "Botella has not created it")
