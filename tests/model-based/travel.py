# SPDX-License-Identifier: GPL-2.0-or-later
"""What becomes of a guest on its way to the other site, by docs/guide/sites.md.  Pure steps."""
from copy import deepcopy
from dataclasses import replace
from itertools import count

from lab import Site
from model import EMPTY_DRIVE, Guest, Image, Machine, Model, Replica, SitePoint


def local_keys(machine: Machine) -> list[str]:
    """The other site does not take these.  It does take a drive that never had an image."""
    return ["qemu.args", *(EMPTY_DRIVE if "/" in machine.keys.get("cdrom.0.file", "") else ())]


def counterpart(volume: str, theirs: Site, ours: Site) -> str:
    return ours.volumes[theirs.volumes.index(volume)]


def left_behind(machine: Machine) -> dict[int, Image]:
    """The excluded disks on other volumes."""
    return {number: image for number, image in sorted(machine.disks.items())
            if image.volume and machine.is_excluded(number)}


def captured(machine: Machine) -> Machine:
    """What a cycle or a demotion takes a snapshot of."""
    taken = machine.whole()
    for image in left_behind(machine).values():
        taken.images.pop(image, None)
    return taken


def is_replicable(model: Model, guest: Guest) -> bool:
    images = captured(guest.machine).images
    return len({image.file for image in images}) == len(images) and (
        model.has_census or not any(image.volume for image in images))


def state_of(guest: Guest) -> object:
    """A cycle is idle unless this has changed.  A new host makes botellad run one."""
    return (guest.name, guest.volume, guest.host, guest.apart, dict(guest.admin),
            guest.machine.copy())


def replica_volume(model: Model, guest: Guest) -> str:
    """Where the other site has the guest's folder, or will put it."""
    there = model.other
    if guest.uuid in there.replicas:
        return there.replicas[guest.uuid].volume
    if model.has_census:
        return counterpart(guest.volume, model.site, there.site)
    return there.site.volumes[0]


def place_of(model: Model, guest: Guest, image: Image) -> Image:
    """A file that the replica has stays where it is.  A new one follows volumes=."""
    replica = model.other.replicas.get(guest.uuid)
    if replica and image.file in replica.places:
        return replica.places[image.file]
    mapped = Image(image.volume and counterpart(image.volume, model.site, model.other.site),
                   image.file)
    if mapped.volume == replica_volume(model, guest) or (replica and mapped in stayed(replica)):
        return Image("", image.file)
    return mapped


def stayed(replica: Replica) -> dict[Image, bytes]:
    """The excluded and detached disks on other volumes, which wait for their guest."""
    own = replica.stay.machine if replica.stay else Machine({}, {}, {})
    return {image: data for image, data in own.images.items() if image not in captured(own).images}


def as_received(model: Model, guest: Guest) -> SitePoint:
    there, machine = model.other.site, captured(guest.machine)
    volume = replica_volume(model, guest)
    for number in left_behind(machine):
        machine.detach(number)
    for key in local_keys(machine):
        machine.keys.pop(key, None)
    if machine.keys.get("nic.0.network"):
        machine.keys["nic.0.network"] = there.network
    for image in list(machine.images):
        machine.relocate(image, place_of(model, guest, image))
    return SitePoint(Guest(guest.name, guest.uuid, volume, machine, dict(guest.admin), guest.apart),
                     running=bool(guest.host))


def note_cycle(model: Model, guest: Guest, point_id: str) -> None:
    point = as_received(model, guest)
    replica = model.other.replicas.setdefault(guest.uuid, Replica(guest.name, point.guest.volume))
    replica.name = guest.name
    replica.places |= {image.file: image for image in point.guest.machine.images}
    replica.points.setdefault(point_id, point)  # an idle cycle names the point that exists
    model.sent[guest.uuid] = state_of(guest)


def depart(model: Model, guest: Guest, point_id: str, running: bool) -> None:
    """The guest becomes a replica, whose newest point is its present state."""
    del model.guests[guest.name]
    guest.host = guest.memory = None
    for image in guest.aside():  # a later point may have such a file again
        guest.relocate(image, image.revived())
    state = replace(guest, machine=captured(guest.machine), admin=dict(guest.admin), snapshots={})
    model.replicas[guest.uuid] = Replica(
        guest.name, guest.volume, {point_id: SitePoint(state, running, is_own=True)}, guest,
        {image.file: image for image in [*state.machine.images, *guest.aside()]})
    for each in model.sites():
        each.sent.pop(guest.uuid, None)
    model.deleted.discard(guest.uuid)


def rejoin(point: Machine, own: Machine, is_snapshot: bool = False) -> Machine:
    """A point from the other site, with what has stayed at this one.  A disk of a snapshot may have
    been excluded since."""
    machine = point.copy()
    machine.keys |= {key: own.keys.get(key, "") for key in local_keys(own)
                     if not point.keys.get(key)}
    staying = {number: image for number, image in left_behind(own).items()
               if not (is_snapshot and image in point.images)}
    for number, image in staying.items():
        if number in machine.disks:
            number = min(set(range(len(machine.disks) + len(staying) + 1))
                         - machine.disks.keys() - staying.keys())
        machine.disks[number], machine.keys[f"disk.{number}.backup"] = image, "no"
    return machine


def rename_file(guest: Guest, image: Image, file: str) -> None:
    """Unlike a move, this also changes the definitions that the snapshots have saved."""
    guest.relocate(image, Image(image.volume, file))
    for snapshot in guest.snapshots.values():
        if snapshot.saved_disks:
            snapshot.saved_disks = {
                number: Image(saved.volume, file) if saved.file == image.file else saved
                for number, saved in snapshot.saved_disks.items()}


def arrival(replica: Replica, point: SitePoint, name: str) -> Guest:
    """The guest that a point becomes: with the point's files, and those that never left."""
    guest, stay = replace(deepcopy(point.guest), name=name), deepcopy(replica.stay)
    if stay:
        if not point.is_own:
            guest.machine = rejoin(guest.machine, stay.machine)
        guest.machine.images = stayed(replica) | guest.machine.images
        guest.snapshots, guest.template_snapshots = stay.snapshots, stay.template_snapshots
        for number, image in left_behind(guest.machine).items():
            # An excluded disk arrives outside the folder if the guest has moved to another volume.
            if image in point.guest.machine.images and image not in stayed(replica):
                continue
            if image.file in {other.file for other in point.guest.machine.images}:
                taken = {other.file for other in [*guest.machine.images, *guest.aside()]}
                names = (f"disk{number}{f'-{n}' * (n > 1)}.img" for n in count(1))
                rename_file(guest, image, next(n for n in names if n not in taken))
    return guest
