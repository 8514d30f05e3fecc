# SPDX-License-Identifier: GPL-2.0-or-later
"""botellad runs cycles of protected guests when it sees fit, and makes a superseded guest a
replica.  So that a seed takes the same course, settle() completes both after each step."""
import json
from typing import Any

from dice import NotApplicable
from lab import Lab
from model import Guest, Model
from reply import EACH, Reply
from travel import depart, is_replicable, note_cycle, state_of


def site_words(model: Model, verb: str, *words: object) -> list[object]:
    if not model.peer:
        raise NotApplicable
    return ["site", verb, model.peer.site.name, *words]


def listed_points(model: Model, lab: Lab, uuid: str) -> Reply:
    return lab.query(model.site.hosts[0], *site_words(model, "replicas", uuid)).exited(0)


def leave(model: Model, lab: Lab, guest: Guest, kept: bool = False) -> None:
    """A guest has become a replica.  Its newest point may be one that a cycle has taken."""
    reply = listed_points(model, lab, guest.uuid)
    points = reply.pick(["replicas", EACH, "points", EACH])
    first = ".replicas[0].points[0]"
    if kept:  # the other site may have replicated the guest back already
        points = [point for point in points if point["kind"] == "kept"]
        first = '(.replicas[0].points | map(select(.kind == "kept")))[0]'
    reply.require(bool(points), "its state was not kept", first)
    newest = points[0]
    reply.bind(newest["point"], "point", f"{first}.point")
    depart(model, guest, newest["point"], newest["running"])


def sync(model: Model, lab: Lab, guest: Guest) -> None:
    reply = lab.botella(guest.host or model.site.hosts[0], *site_words(model, "sync", guest.name))
    note_cycle(model, guest, reply.exited(0).learn("point", ["point"]))


def record_of(model: Model, lab: Lab, uuid: str) -> dict[str, Any]:
    """By docs/reference/replica-format.md."""
    paths = lab.path(model.site.hosts[0], "/vmfs").glob(f"*/.replicas/*/{uuid}.json")
    return max((json.loads(path.read_text()) for path in sorted(paths)),
               key=lambda record: record.get("generation", 0), default={})


def lead(model: Model, lab: Lab, uuid: str) -> int:
    """Negative if the other site has taken the guest over.  A site that has already given way in
    the background has a replica, and then adopts the other's generation."""
    ours, theirs = (record_of(each, lab, uuid).get("generation", 0) for each in model.sites())
    here, there = (any(lab.path(each.site.hosts[0], "/vmfs").glob(f"*/.replicas/*/{uuid}"))
                   for each in model.sites())
    return ours - theirs or there - here


def try_second_start(model: Model, lab: Lab, guest: Guest) -> None:
    """Of a guest that the other site has too.  Before 0.4.0, only a rule prevented it."""
    if not guest.host and (model.has_census or guest.uuid in model.protected):
        lab.botella(model.site.hosts[-1], "start", guest.name).refused("the other site has it")


def give_way(model: Model, lab: Lab, guest: Guest, is_superseded: bool) -> None:
    """A protected guest does so by itself, once it is stopped."""
    host = model.site.hosts[0]
    by_itself = is_superseded and guest.uuid in model.protected and is_replicable(model, guest)
    if is_superseded or record_of(model, lab, guest.uuid).get("generation"):  # or in a tie
        try_second_start(model, lab, guest)
    if guest.host:
        if by_itself:
            lab.helper("ask_now", host, model.other.site.name)
            lab.helper("await_alarm", host, "site.superseded")
        lab.botella(host, "stop", guest.name).exited(0)
    if not is_replicable(model, guest):
        lab.botella(host, "delete", guest.name, "--all", "--yes", "--purge").exited(0)
        del model.guests[guest.name]
        return
    if by_itself:
        lab.helper("ask_now", host, model.other.site.name)
        lab.helper("await_demotion", host, guest.uuid)
    else:
        lab.botella(host, *site_words(model, "demote", guest.name, "--yes")).exited(0)
    leave(model, lab, guest, kept=by_itself)


def forget_files(model: Model, lab: Lab) -> None:
    """A deleted disk leaves a replica with its last point, which depends on the clock."""
    for replica in model.replicas.values():
        for image in set(replica.places.values()) - replica.newest.guest.machine.images.keys():
            path = lab.path(model.site.hosts[0], replica.path(model.other.site.name, image))
            if not path.exists() and not any(path.parent.glob(f".aside-*-{image.file}")):
                del replica.places[image.file]


def settle(model: Model, lab: Lab) -> None:
    if not model.peer or not model.link.is_up:
        return
    for each in model.sites():
        for guest in list(each.guests.values()):
            if each.is_elsewhere(guest.uuid) and (ahead := lead(each, lab, guest.uuid)) <= 0:
                give_way(each, lab, guest, is_superseded=ahead < 0)
    for each in model.sites():
        for guest in each.guests.values():
            if (guest.uuid in each.protected and each.sent.get(guest.uuid) != state_of(guest)
                    and is_replicable(each, guest)):
                sync(each, lab, guest)
        forget_files(each.other, lab)


def revived(model: Model, lab: Lab, guest: Guest) -> None:
    """A guest has come back with its UUID from the recycle bin or a backup.  If it is a copy of
    one that is away, it must not start, and deleting it must cost that one nothing."""
    twin = model.peer.by_uuid(guest.uuid) if model.peer and model.link.is_up else None
    is_copy = guest.uuid in model.replicas
    if twin and (is_copy or (twin.host and record_of(model, lab, guest.uuid))):
        try_second_start(model, lab, guest)
    if is_copy:
        lab.botella(model.site.hosts[0], "delete", guest.name, "--all", "--yes",
                    "--purge").exited(0)
        del model.guests[guest.name]
