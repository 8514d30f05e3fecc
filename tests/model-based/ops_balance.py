# SPDX-License-Identifier: GPL-2.0-or-later
"""Load balancing.  Its choices depend on measurements, so each scenario ends by stopping the guests
that it may have placed: then a seed still takes the same course."""
import time

from dice import Dice, NotApplicable
from lab import MAIN, Lab
from model import Guest, Model
from reply import EACH, JsonPath, Reply
from script import Mismatch

ZONE, STANDBY = "intranet", MAIN.hosts[-1]  # the second site has no standby
PLAN: JsonPath = ["zones", {"zone": ZONE}]
SETTLE_S = 30


def is_ready(model: Model, guest: Guest) -> bool:
    return not (guest.is_template or guest.memory or model.lacks_file(guest.machine))


def unruled(model: Model, lab: Lab) -> list[Guest]:
    """The guests that can run anywhere."""
    if lab.query(model.site.hosts[0], "balance", "plan", "--help").status:
        raise NotApplicable  # an older release
    named = {uuid for guest in model.guests.values() for uuid in guest.apart}
    return [guest for _, guest in sorted(model.guests.items())
            if is_ready(model, guest) and not guest.apart and guest.uuid not in named]


def set_mode(dice: Dice, lab: Lab, mode: str) -> None:
    """With this window no periodic plan is made before the mode is changed again."""
    lab.botella(dice.host(), "balance", "set", ZONE, mode, "--window", "1h").exited(0)
    lab.query(dice.host(), "balance", "plan").exited(0).expect([*PLAN, "mode"], [mode])


def await_plan(model: Model, lab: Lab, host: str) -> Reply:
    """There is none until the last failover has ended."""
    deadline = time.monotonic() + SETTLE_S
    while True:
        reply = lab.query(host, "balance", "plan", ZONE).exited(0)
        try:
            reply.expect([*PLAN, "waits_for"], [None])
            for name in model.site.hosts:
                reply.expect([*PLAN, "hosts", {"host": name}, "guests"],
                             [sum(guest.host == name for guest in model.guests.values())])
            return reply
        except Mismatch:
            if time.monotonic() > deadline:
                raise
        time.sleep(0.3)


def stop(lab: Lab, guest: Guest) -> None:
    lab.botella(str(guest.host), "stop", guest.name).exited(0)
    guest.host = None


def repair(model: Model, dice: Dice, lab: Lab) -> None:
    """Two guests on one host get an apart rule.  The plan separates them."""
    free = unruled(model, lab)
    if len(free) < 2:
        raise NotApplicable
    pair, shared, host = dice.sample(free, 2), dice.host(), dice.host()
    for guest in pair:
        if guest.host != shared:
            words = ["migrate", guest.name] if guest.host else ["start", guest.name, "--on"]
            lab.botella(host, *words, shared).exited(0)
            guest.run_on(shared)
    lab.botella(host, "set", pair[0].name, f"apart={pair[1].name}").exited(0)
    pair[0].apart = frozenset([pair[1].uuid])
    broken = [guest for _, guest in sorted(model.guests.items())
              if guest.host in model.forbidden_hosts(guest)]
    set_mode(dice, lab, dice.one(["off", "advise"]))
    plan = await_plan(model, lab, host)
    plan.require(set(plan.pick([*PLAN, "moves", {"reason": "apart"}, "guest"])) &
                 {guest.name for guest in pair}, "no move repairs the rule", "false")
    reply = lab.botella(host, "balance", "apply", ZONE).exited(0)
    for move in reply.pick(["moved", EACH]):
        guest = model.guests[move["guest"]]
        reply.require(move["from"] == guest.host and
                      move["to"] not in {STANDBY, *model.forbidden_hosts(guest)},
                      f"{guest.name} must not move from {move['from']} to {move['to']}", "false")
        guest.host = move["to"]
    reply.require(pair[0].host != pair[1].host, "the rule is still broken", "false")
    listed = lab.query(dice.host(), "list")
    for guest in broken:
        listed.expect([{"name": guest.name}, "host"], [guest.host])
        stop(lab, guest)


def place(model: Model, dice: Dice, lab: Lab) -> None:
    """In automatic mode, a start without --on obeys the rules and avoids the standby."""
    unruled(model, lab)
    guest = dice.guest(model, lambda guest: not guest.host and is_ready(model, guest) and
                       set(model.site.hosts) - model.forbidden_hosts(guest) - {STANDBY})
    host = dice.host()
    await_plan(model, lab, host)
    set_mode(dice, lab, "automatic")
    reply = lab.botella(host, "start", guest.name).exited(0)
    guest.run_on(*reply.pick(["host"]))
    reply.require(guest.host not in {STANDBY, *model.forbidden_hosts(guest)},
                  f"it must not start on {guest.host}", f'.host != "{guest.host}"')
    set_mode(dice, lab, "off")
    lab.query(dice.host(), "list").expect([{"name": guest.name}, "host"], [guest.host])
    stop(lab, guest)
