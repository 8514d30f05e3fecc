# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps that make, delete, copy and read restore points."""
import time
from typing import Any, Callable

from actor import Actor
from dice import NotApplicable
from hosts import Answer, Fault
from retention import Rule, own_points
from state import BLOCK, COPY, MANUAL, SECTOR, Backup, Chain, Folder, Guest, Owner, patched

PAGE = 4096


def option(name: str, value: object) -> str | None:
    if value is True:
        return f"--{name}"
    return f"--{name} {value}" if value else None


def now_ms() -> int:
    return time.time_ns() // 10**6


def write(actor: Actor, guest: Guest | None = None) -> None:
    """A large write makes the next run compact, and so read unchanged data again."""
    dice = actor.dice
    guest = guest or dice.one(actor.state.guests)
    disk = dice.one(sorted(guest.disks))
    pages = len(guest.disks[disk]) // PAGE

    length = dice.randint(pages // 3, pages * 2 // 3) if dice.chance(0.4) else dice.randint(1, 20)
    actor.write(guest, disk, dice.randint(0, pages - length) * PAGE, length * PAGE)


def add_point(actor: Actor, chain: Chain, row: dict[str, Any], owner: Owner,
              span: tuple[int, int]) -> Backup:
    """Where the LUN has changed by itself, a good copy must stay if Botella can tell."""
    guest = chain.guest
    stored = {offset: chain.provable_sector(offset) for offset in guest.rot}
    kept = {offset: sector for offset, sector in stored.items() if sector}
    unprovable = {offset: rot for offset, rot in guest.rot.items() if offset not in kept}
    disks = guest.disks | {"disk0.img": patched(guest.disks["disk0.img"], kept)}

    backup = Backup(row["point"], len(actor.state.backups) + 1, guest, disks, *span, unprovable)
    if backup.id not in chain.stored_ids():
        raise Fault("a run reports a point that is not there", f"{backup} in {chain.folder}")
    actor.state.backups.append(backup)
    actor.tell("", f"it has made {backup}")

    point = chain.add(backup, owner)
    if point.is_flagged and not guest.ever_rotten:
        raise Fault("a point is flagged without cause", str(backup))
    chain.base = backup
    chain.snapshot = backup.id
    chain.written.clear()
    chain.base_rot = set(guest.rot)
    chain.note_look(has_read_data=True)
    actor.judge.must_restore(chain, point, "the point of a successful run does not restore")

    for offset in guest.known_rot & guest.rot.keys():
        if backup.disks["disk0.img"][offset:offset + SECTOR] != guest.rot[offset]:
            continue
        if not point.is_flagged:
            raise Fault("a point hides data that a checksum shows to be corrupt",
                        f"{backup} at {offset}")
        actor.counts["point without a good copy is flagged"] += 1

    actor.counts["new point restores"] += 1
    actor.counts["new point restores after damage at the target"] += bool(chain.wounds)
    return backup


def better_copies(chain: Chain) -> set[int]:
    """The rotten sectors of which the chain has the right bytes."""
    return {offset for offset, rot in chain.guest.rot.items()
            if chain.provable_sector(offset) not in (None, rot)}


def note_hold(actor: Actor, guest: Guest, has_read_rot: bool) -> None:
    """Where the command is not sure to have read the rot, the alarm tells."""
    guest.may_be_held = True
    if has_read_rot:
        actor.judge.await_alarm(guest, "changed data raises no alarm")
    if actor.judge.has_alarm(guest):
        guest.is_held = True
        actor.counts["changed data is found, and the good copy stays"] += 1


def back_up(actor: Actor, folder: Folder, guests: list[Guest], rule: tuple[Owner, int | None],
            run: Callable[[], Answer], is_full: bool = False) -> dict[str, Backup]:
    """No damage excuses a run: it stores again what it cannot read."""
    owner, keep = rule
    began_ms = now_ms()
    rows = {row["guest"]: row for row in run().succeeded("a run")["guests"]}
    span = began_ms, now_ms()
    if rows.keys() != {guest.name for guest in guests}:
        raise Fault("a run backs up other guests", f"{sorted(rows)}")

    made = {}
    for guest in guests:
        chain = folder.chains[guest.name]
        has_read_rot = any(is_full or offset // BLOCK in chain.written
                           for offset in better_copies(chain))
        has_rot = bool(guest.rot) or any(each.chains[guest.name].base_rot
                                         for each in actor.state.folders)
        made[guest.name] = add_point(actor, chain, rows[guest.name], owner, span)

        if has_rot and not guest.is_held:
            note_hold(actor, guest, has_read_rot)
        actor.judge.pruned(chain, Rule((owner,), keep) if keep else None,
                           rows[guest.name]["pruned"])
    return made


def run_job(actor: Actor, name: str = "") -> None:
    job = actor.state.jobs[name or actor.dice.one(actor.state.jobs)]
    for guest in job.guests:
        if actor.dice.chance(0.7):
            write(actor, guest)

    host = actor.any_host()
    actor.tell(host, "job run", job.name)
    job.latest = back_up(actor, actor.state.targets[job.target], job.guests, (job.owner, job.keep),
                         lambda: actor.hosts.call("job.run", host, job=job.name))


def run_manually(actor: Actor, is_full: bool = False) -> None:
    """A full run goes where it meets rot, if there is such a place."""
    dice, targets = actor.dice, actor.state.targets
    pairs = [(guest, target) for guest in actor.state.guests for target in targets]
    rotten = [(guest, target) for guest, target in pairs
              if is_full and better_copies(targets[target].chains[guest.name])]
    guest, target = dice.one(rotten or pairs)
    keep = dice.one((None, 1, 1, 2))
    if dice.chance(0.7):
        write(actor, guest)

    def run() -> Answer:
        return actor.hosts.call("backup.run", guests=[guest.name], to=target,
                                keep=keep and str(keep), full=is_full or None)

    actor.tell(actor.hosts.main, "backup run", guest.name, "--to", target, option("keep", keep),
               option("full", is_full))
    back_up(actor, actor.state.targets[target], [guest], (MANUAL, keep), run, is_full)


def run_full(actor: Actor) -> None:
    run_manually(actor, is_full=True)


def apply_rule(actor: Actor, folder: Folder, owners: tuple[Owner, ...], job: str | None) -> None:
    rule = Rule(owners, actor.dice.one((1, 1, 2)))
    host = actor.any_host()
    address = actor.state.address_of(folder)
    actor.tell(host, "backup prune --from", address, "--keep", rule.keep, option("job", job))
    answer = actor.hosts.call("backup.prune", host, from_=address, keep=str(rule.keep), job=job)

    chains = folder.chains.values()
    has_points = any(own_points(chain, owner) for chain in chains for owner in owners)
    if has_points and not any(chain.wounds or chain.guest.may_be_held for chain in chains):
        answer.succeeded("backup prune")

    removed = {row["guest"]: row.get("removed", []) for row in answer.result.get("guests", [])}
    for name, chain in folder.chains.items():
        actor.judge.pruned(chain, rule, removed.get(name, []))


def used_folder(actor: Actor) -> Folder:
    return actor.dice.one(folder for folder in actor.state.folders
                          if any(chain.points or chain.vanished
                                 for chain in folder.chains.values()))


def prune(actor: Actor) -> None:
    apply_rule(actor, used_folder(actor), (MANUAL, COPY), None)


def prune_job(actor: Actor) -> None:
    if not actor.hosts.knows_owners:
        raise NotApplicable
    job = actor.dice.one(actor.state.jobs.values())
    apply_rule(actor, used_folder(actor), (job.owner,), job.name)


def prune_point(actor: Actor) -> None:
    points = actor.state.points()
    pinned = [(chain, point) for chain, point in points if point.pins]
    chain, point = actor.dice.one(pinned if pinned and actor.dice.chance(0.7) else points)

    host = actor.any_host()
    address = actor.state.address_of(chain.folder)
    actor.tell(host, "backup prune", chain.guest.name, "--from", address, "--at", point.backup.id)
    answer = actor.hosts.call("backup.prune", host, guest=chain.guest.name, from_=address,
                              at=point.backup.id)

    is_gone = point.backup.id not in chain.stored_ids()
    if point.pins and (is_gone or not answer.failure):
        raise Fault("prune --at takes the point of an unfinished live restore", str(point.backup))
    if point.pins or (point.may_be_pinned and answer.failure):
        actor.counts["prune --at refuses a pinned point"] += 1
        return

    answer.succeeded("backup prune --at")
    if not is_gone:
        raise Fault("a named point stays", f"{point.backup} in {chain.folder}")
    del chain.points[point.backup.id]
    actor.counts["named point is gone"] += 1


def assign(actor: Actor) -> None:
    if not actor.hosts.knows_owners:
        raise NotApplicable
    chain, point = actor.dice.one(actor.state.points())
    owners = [MANUAL, *(job.owner for job in actor.state.jobs.values())]
    owner = actor.dice.one(owner for owner in owners if owner != point.owner)

    host = actor.any_host()
    address = actor.state.address_of(chain.folder)
    actor.tell(host, "backup assign", chain.guest.name, "--from", address, "--at", point.backup.id,
               option("job", owner.job) or "--manual")
    actor.hosts.ask("backup.assign", host, guest=chain.guest.name, from_=address,
                    at=point.backup.id, job=owner.job or None, manual=owner == MANUAL or None)

    for job in actor.state.jobs.values():
        if job.owner in (owner, point.owner):
            job.latest.pop(chain.guest.name, None)
    point.owner = owner


def scrub(actor: Actor) -> None:
    """It must find the rot in the last backup's snapshot, and nothing else."""
    actor.tell(actor.hosts.main, "volume scrub")
    volume, = actor.hosts.call("volume.scrub", rate=1000).result["volumes"]
    found = {(row["guest"], offset) for row in volume["data"]["damage"]
             for offset in range(row["offset"], row["offset"] + row["length"], BLOCK)}

    def blocks(guest: Guest, sectors: set[int]) -> set[tuple[str, int]]:
        return {(guest.name, offset - offset % BLOCK) for offset in sectors}

    guests = actor.state.guests
    certain = set().union(*(blocks(each, each.known_rot & each.rot.keys()) for each in guests))
    possible = set().union(*(blocks(each, each.ever_rotten) for each in guests))
    if certain - found:
        raise Fault("a scrub misses changed data", str(certain - found))
    if found - possible:
        raise Fault("a scrub reports intact data", str(found - possible))

    actor.counts["a scrub finds changed data"] += bool(certain)
    for guest in guests:
        if any(name == guest.name for name, _ in found):
            note_hold(actor, guest, has_read_rot=True)


def accept(actor: Actor) -> None:
    """The range that Botella names must have rot, which then counts as the guest's data."""
    guest = actor.dice.one(guest for guest in actor.state.guests if guest.is_held)
    actor.tell(actor.hosts.main, "backup accept", guest.name)
    files = actor.hosts.ask("backup.accept", guest=guest.name)["files"]
    if files.keys() != {"disk0.img"}:
        raise Fault("backup accept names other disks", f"{guest.name}: {files}")

    start, length = files["disk0.img"]["offset"], files["disk0.img"]["length"]
    if not any(start <= offset < start + length for offset in guest.ever_rotten):
        raise Fault("backup accept names another range", f"{guest.name}: {files}")

    accepted = {offset: guest.rot.pop(offset) for offset in list(guest.rot)
                if start <= offset < start + length}
    guest.disks["disk0.img"] = patched(guest.disks["disk0.img"], accepted)
    actor.state.forget_bases(guest)
    actor.judge.await_no_alarm(guest)


def repair(actor: Actor) -> None:
    """It only turns rot into the guest's data, and ends the alarm only if its range is clean."""
    guest = actor.dice.one(guest for guest in actor.state.guests if guest.is_held)
    found, = (alarm["values"] for alarm in actor.judge.alarms_of(guest))
    actor.tell(actor.hosts.main, "backup repair", guest.name)
    answer = actor.hosts.call("backup.repair", guest=guest.name)

    disk, right = actor.hosts.disks_of(guest.name)["disk0.img"], guest.disks["disk0.img"]
    repaired = {at for at in guest.rot if disk[at:at + SECTOR] == right[at:at + SECTOR]}
    for offset in repaired:
        del guest.rot[offset]
        for folder in actor.state.folders:
            folder.chains[guest.name].base_rot.discard(offset)
    actor.judge.compare_guest(guest, "a repair changes other data")
    actor.counts["changed data is repaired"] += bool(repaired)
    if answer.failure:
        actor.judge.await_alarm(guest, "a failed repair ends the alarm")
        return

    ends = {found["offset"] // BLOCK, (found["offset"] + found["length"] - 1) // BLOCK}
    if any(offset // BLOCK in ends for offset in guest.rot):
        raise Fault("a repair reports success for corrupt data", f"{guest.name}: {found}")
    guest.is_held = False
    actor.judge.await_no_alarm(guest)


def copy(actor: Actor) -> None:
    source = used_folder(actor)
    destination = actor.dice.one(folder for folder in actor.state.targets.values()
                                 if folder is not source)
    guest = actor.dice.one(guest for guest in actor.state.guests
                           if source.chains[guest.name].points)
    here, there = source.chains[guest.name], destination.chains[guest.name]

    host = actor.any_host()
    addresses = actor.state.address_of(source), actor.state.address_of(destination)
    actor.tell(host, "backup copy", guest.name, "--from", addresses[0], "--to", addresses[1])
    answer = actor.hosts.call("backup.copy", host, guest=guest.name, from_=addresses[0],
                              to=addresses[1])
    if not here.wounds:
        answer.succeeded("backup copy")

    there.drop_healed_wounds()
    copied = {row["point"] for row in answer.result.get("points", []) if row["ok"]}
    for id, point in here.points.items():
        if id not in copied and here.is_whole(point):
            raise Fault("backup copy leaves out a whole point", str(point.backup))
        if id in copied and id not in there.points and id in there.stored_ids():
            there.add(point.backup, COPY)
            there.vanished.discard(id)
    for id in copied:
        actor.counts[actor.judge.claim("backup copy", here.points[id].backup, [there])] += 1


def look(actor: Actor, folder: Folder, guest: Guest | None, verifies: bool) -> None:
    view, call = ("backup verify", "backup.verify") if verifies else ("backup ls", "backup.list")
    host = actor.any_host()
    address = actor.state.address_of(folder)
    actor.tell(host, view, guest and guest.name, "--from", address)
    answer = actor.hosts.call(call, host, guest=guest and guest.name, from_=address)

    guests = [guest] if guest else actor.state.guests
    chains = [folder.chains[each.name] for each in guests]
    is_empty = not any(chain.points for chain in chains)
    is_flagged = any(point.is_flagged for chain in chains for point in chain.points.values())
    if not is_empty and not is_flagged and not any(chain.wounds for chain in chains):
        answer.succeeded(view)
    if verifies and is_empty and not answer.failure:
        raise Fault("backup verify passes without a point", str(folder))

    if not any(chain.points for chain in folder.chains.values()) and not guest:
        folder.is_verified = False
    folder.is_verified |= verifies and bool(answer.result.get("ok"))
    for chain in chains:
        chain.note_look(has_read_data=verifies)
    actor.views.listing(view, folder, guests, answer.result.get("points", []))


def list_points(actor: Actor) -> None:
    look(actor, used_folder(actor), actor.dice.one((None, None, *actor.state.guests)), False)


def verify(actor: Actor) -> None:
    look(actor, used_folder(actor), actor.dice.one((None, None, *actor.state.guests)), True)
