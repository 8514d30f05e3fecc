# SPDX-License-Identifier: GPL-2.0-or-later
"""Replication, and the commands by which a guest changes sites.  Each runs at either site."""
import json
from typing import Iterator

from checks import check_folder
from command import Command
from dice import NAMES, Dice, NotApplicable
from lab import Lab
from model import Guest, Model, Replica, SitePoint, is_site_point
from ops_guest import MONITOR
from reply import EACH, JsonPath, Reply
from settle import leave, listed_points, record_of, settle, site_words, sync
from travel import arrival, as_received, is_replicable, note_cycle, replica_volume, stayed

POINTS_KEPT = 2  # of the snapshots "replica-..." with which a guest arrives


def why_no_cycle(model: Model, guest: Guest) -> str | None:
    if not model.link.is_up:
        return "the link is down"
    if not is_replicable(model, guest):
        return f"{guest.name} has a disk on another volume"
    return None


class Sync(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model).name
        self.words = site_words(model, "sync", self.name, *["--compare"] * dice.chance(0.2))

    def obstacles(self, model: Model) -> Iterator[str]:
        yield from filter(None, [why_no_cycle(model, self.guest(model))])

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        note_cycle(model, self.guest(model), reply.learn("point", ["point"]))


class Protect(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model, lambda guest: guest.uuid not in model.protected).name
        self.words = site_words(model, "protect", self.name, "--rpo", "24h")

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        model.protected.add(self.guest(model).uuid)
        model.sent.pop(self.guest(model).uuid, None)


class Unprotect(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model, lambda guest: guest.uuid in model.protected)
        self.name = guest.name
        self.words = site_words(model, "unprotect", self.name)

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        model.protected.remove(self.guest(model).uuid)


# --- Arriving ---

def adopt_points(model: Model, lab: Lab, guest: Guest, replica: Replica) -> None:
    """Its points are now snapshots.  Which ones exist depends on the clock, so most are deleted."""
    host = model.site.hosts[0]
    reply = lab.query(host, "snapshot", "ls", guest.name).exited(0)
    names = [name for name in reply.pick([EACH, "snapshot"]) if is_site_point(name)]
    guest.snapshots = {name: then for name, then in guest.snapshots.items()
                       if not name.startswith("replica-")}
    recent = list(replica.points)[-POINTS_KEPT:]
    for point_id, point in replica.points.items():
        name = f"{'kept' if point.is_own else 'replica'}-{point_id}"
        if name in names and (point.is_own or point_id in recent):
            guest.snapshots[name] = point.guest.machine.copy()
            if point.guest.is_template:
                guest.template_snapshots.add(name)
    guest.set_aside()
    if set(names) - set(guest.snapshots):
        lab.helper("delete_points", host, guest.name, *filter(is_site_point, guest.snapshots))


def arrive(model: Model, lab: Lab, point: SitePoint, name: str, starts: bool) -> None:
    replica, host = model.replicas.pop(point.guest.uuid), model.site.hosts[0]
    guest = model.guests[name] = arrival(replica, point, name)
    model.sent.pop(guest.uuid, None)
    reply = lab.query(host, "list").exited(0)
    entry: JsonPath = [{"uuid": guest.uuid, "name": name}]
    reply.expect([*entry, "state"], ["running" if starts else "stopped"])
    if starts:
        guest.run_on(*reply.pick([*entry, "host"]))
    adopt_points(model, lab, guest, replica)
    if not guest.machine.keys.get("qemu.args"):
        lab.botella(host, "set", name, f"qemu.args={MONITOR}").exited(0)
        guest.machine.keys["qemu.args"] = MONITOR
    if name in lab.query(host, "site", "ls").pick(["sites", EACH, "rules", EACH, "name"]):
        model.protected.add(guest.uuid)


def name_is_taken(model: Model, name: str, volume: str) -> bool:
    if name in model.guests and model.guests[name].volume != volume:
        raise NotApplicable  # two volumes may each have a guest of that name; the model may not
    return name in model.guests


def require_room(model: Model, arriving: list[Guest]) -> None:
    """Whether rules leave a host for each would depend on the order of the starts."""
    running = arriving + [guest for guest in model.guests.values() if guest.host]
    if any(sum(guest.uuid in other.apart or other.uuid in guest.apart for other in running) > 1
           for guest in arriving):
        raise NotApplicable


# --- Switchover and failback ---

def why_it_stays(model: Model, guest: Guest, force: bool) -> str | None:
    there = model.other
    if why := why_no_cycle(model, guest):
        return why
    if guest.memory and not force:
        return f"{guest.name} is suspended"
    if name_is_taken(there, guest.name, replica_volume(model, guest)):
        return f"the other site has a guest {guest.name}"
    replica = there.replicas.get(guest.uuid)
    if guest.host and replica and there.lacks_file(
            arrival(replica, as_received(model, guest), guest.name).machine):
        return f"{guest.name} could not start there"
    return None


def hand_over(model: Model, dice: Dice, lab: Lab, guests: list[Guest], *words: object) -> None:
    """All go, or none.  A guest without an operating system never shuts down, hence --force."""
    running = [guest for guest in guests if guest.host]
    force = bool(running) or dice.chance(0.3)
    reasons = [why for guest in guests if (why := why_it_stays(model, guest, force))]
    require_room(model.other, running)
    if model.link.is_up:  # so that a refusal leaves known replicas
        for guest in guests:
            if reasons and is_replicable(model, guest):
                sync(model, lab, guest)
    words += ("--force",) * force
    runs: list[list[str]] = [["--dry-run"]] * (model.has_census and dice.chance(0.3))
    for option in runs + [["--yes"]]:
        reply = lab.botella(dice.host(), *words, *option)
        if reasons:
            reply.refused(reasons[0])
        else:
            reply.exited(0).expect(["guests", EACH, "uuid"], [guest.uuid for guest in guests])
    for guest in [] if reasons else guests:
        starts, guest.host = bool(guest.host), None
        note_cycle(model, guest, reply.learn("point", ["guests", {"uuid": guest.uuid}, "point"]))
        leave(model, lab, guest)
        arrive(model.other, lab, model.other.replicas[guest.uuid].newest, guest.name, starts)
        reply.require(guest.uuid in model.other.protected or guest.uuid not in model.protected,
                      f"{guest.name} is not replicated back", "false")


def switch_over(model: Model, dice: Dice, lab: Lab) -> None:
    chosen = [dice.guest(model) for _ in range(dice.one((1, 1, 1, 2)))]
    guests = {guest.name: guest for guest in chosen}
    hand_over(model, dice, lab, list(guests.values()), *site_words(model, "switchover", *guests))


def fail_back(model: Model, dice: Dice, lab: Lab) -> None:
    records = {name: record_of(model, lab, guest.uuid) for name, guest in model.guests.items()}
    visitors = [model.guests[name] for name, record in records.items()
                if record.get("generation") and not record.get("home")]
    if not visitors:
        raise NotApplicable
    hand_over(model, dice, lab, visitors, *site_words(model, "failback"))


# --- Failover, and the other commands for replicas ---

def choose_point(model: Model, dice: Dice, lab: Lab, uuid: str) -> tuple[SitePoint, list[str]]:
    """Mostly the newest.  Returns it with the option that selects it."""
    replica = model.replicas[uuid]
    if dice.chance(0.3):
        point_id = dice.one(list(replica.points)[-POINTS_KEPT:])
        if point_id in listed_points(model, lab, uuid).pick(
                ["replicas", EACH, "points", EACH, "point"]):
            return replica.points[point_id], ["--at", point_id]
    return replica.newest, []


def take_over(model: Model, dice: Dice, lab: Lab, points: dict[str, SitePoint],
              *words: object) -> None:
    """'points' are by the names that the guests will have."""
    can_start = not any(point.guest.is_template for point in points.values())
    mode = dice.one([[], [], ["--no-start"]] + [["--start-all"]] * can_start)
    starts = {name for name, point in points.items()
              if mode == ["--start-all"] or (point.running and not mode)}
    require_room(model, [points[name].guest for name in starts])
    taken = {name for name, point in points.items()
             if name_is_taken(model, name, point.guest.volume)}
    broken = {name for name in starts if model.lacks_file(
        arrival(model.replicas[points[name].guest.uuid], points[name], name).machine)}
    twins = [model.other.by_uuid(point.guest.uuid) for point in points.values()]
    still_runs = model.link.is_up and any(twin and twin.host for twin in twins)
    runs: list[list[str]] = [["--dry-run"]] * (model.has_census and dice.chance(0.3))
    for option in runs + [["--yes"]]:
        reply = lab.botella(dice.host(), *site_words(model, "failover", *words, *mode, *option))
        if still_runs:
            reply.refused("it runs at the other site")
            continue
        reply.exited(1 if taken or broken else 0)
        reply.expect(["guests", {"ok": True}, "uuid"],
                     [p.guest.uuid for name, p in points.items() if name not in taken | broken])
    for name, point in points.items():
        if not still_runs and name not in taken:
            arrive(model, lab, point, name, name in starts - broken)
    settle(model, lab)
    if not still_runs:
        reply.require(points.keys() <= model.guests.keys(), "the failover was outranked", "false")


def fail_over(model: Model, dice: Dice, lab: Lab) -> None:
    """Of any replica, whatever has become of its guest."""
    uuid = dice.one(model.replicas)
    point, words = choose_point(model, dice, lab, uuid)
    name = point.guest.name
    if name in model.guests and dice.chance(0.8):
        name = dice.one(name for name in NAMES if name not in model.guests)
        words += ["--as", name]
    take_over(model, dice, lab, {name: point}, uuid, *words)


def deleted_replicas(model: Model, lab: Lab) -> set[str]:
    """Waits until they are marked.  Where the model cannot tell, the mark counts."""
    marks = {uuid: not model.is_elsewhere(uuid) for uuid in model.replicas
             if model.link.is_up and uuid not in model.other.replicas
             and (model.is_elsewhere(uuid) or uuid in model.other.deleted)}
    if marks and model.has_census:
        lab.helper("await_marks", model.site.hosts[0], model.other.site.name, json.dumps(marks))
    listed = lab.query(model.site.hosts[0], *site_words(model, "replicas")).exited(0)
    return {replica["uuid"] for replica in listed.pick(["replicas", EACH])
            if marks.get(replica["uuid"], "deleted_ms" in replica)}


def fail_over_all(model: Model, dice: Dice, lab: Lab) -> None:
    """It leaves out the replicas of deleted guests."""
    deleted = deleted_replicas(model, lab)
    living = [replica for uuid, replica in model.replicas.items() if uuid not in deleted]
    points = {replica.newest.guest.name: replica.newest for replica in living}
    if not living or len(points) < len(living):
        raise NotApplicable
    take_over(model, dice, lab, points, "--all")


def demote(model: Model, dice: Dice, lab: Lab) -> None:
    """It undoes a failover, or leaves a guest that is a replica at both sites."""
    guest = dice.guest(model, lambda guest: is_replicable(model, guest) and model.peer and (
        model.is_elsewhere(guest.uuid) or guest.uuid in model.other.replicas))
    reply = lab.botella(dice.host(), *site_words(model, "demote", guest.name, "--yes"))
    if guest.host:
        reply.refused("it is running")
    else:
        reply.exited(0)
        leave(model, lab, guest)


def remove(model: Model, dice: Dice, lab: Lab) -> None:
    uuid = dice.one(uuid for uuid, replica in model.replicas.items() if not stayed(replica))
    lab.botella(dice.host(), *site_words(model, "remove", uuid, "--yes")).exited(0)
    del model.replicas[uuid]
    model.other.sent.pop(uuid, None)


def remove_snapshot(model: Model, dice: Dice, lab: Lab) -> None:
    """One that the guest has left here."""
    stay = dice.one(guest for guest in model.away() if not all(map(is_site_point, guest.snapshots)))
    name = dice.one(name for name in stay.snapshots if not is_site_point(name))
    words = site_words(model, "remove", stay.uuid, "--at", name, "--yes")
    lab.botella(dice.host(), *words).exited(0)
    del stay.snapshots[name]


def rehearse(model: Model, dice: Dice, lab: Lab) -> None:
    """The clone has the point's disks.  It has no operating system, so the test must fail."""
    uuid = dice.one(model.replicas)
    point, at = choose_point(model, dice, lab, uuid)
    clone, host = f"{model.replicas[uuid].name}-test", dice.host()
    reply = lab.botella(host, *site_words(model, "test", uuid, *at, "--timeout", "1s", "--keep"))
    reply.refused("the clone does not boot")
    reply.expect(["guests", {"guest": clone}, "started"], [True])
    machine = point.guest.machine
    lab.botella(host, "stop", clone).exited(0)  # only its own host can read it while it runs
    check_folder(lab, host, f"/vmfs/{point.guest.volume}/vms/{clone}", machine)
    lab.botella(host, "delete", clone, "--all", "--yes", "--purge").exited(0)


# --- The link ---

def link_down(model: Model, dice: Dice, lab: Lab) -> None:
    if not model.peer or not model.link.is_up:
        raise NotApplicable
    for each in model.sites():
        deleted_replicas(each, lab)
    lab.helper("link_down")
    model.link.is_up = False


def link_up(model: Model, dice: Dice, lab: Lab) -> None:
    if model.link.is_up:
        raise NotApplicable
    lab.helper("link_up")
    model.link.is_up = True
    settle(model, lab)
