# SPDX-License-Identifier: GPL-2.0-or-later
"""What the cluster should contain.  Plain data: nothing here looks at the cluster."""
from dataclasses import dataclass, field
from typing import NamedTuple


class Image(NamedTuple):
    volume: str  # empty in the guest's own directory
    file: str


@dataclass
class Machine:
    """The part of a guest that a rollback or a restore brings back."""
    keys: dict[str, str]
    disks: dict[int, Image]
    images: dict[Image, bytes]  # detached ones, too
    saved_disks: dict[int, Image] | None = None  # of a snapshot: 'disks' before any move

    def copy(self) -> "Machine":
        return Machine(dict(self.keys), dict(self.disks), dict(self.images))

    def attached(self) -> "Machine":
        return Machine(dict(self.keys), dict(self.disks),
                       {image: self.images[image] for image in self.disks.values()})

    def local(self) -> "Machine":
        return Machine(dict(self.keys), dict(self.disks),
                       {image: data for image, data in self.images.items() if not image.volume})

    def whole(self) -> "Machine":
        """What a snapshot or a clone gets: not the detached images on other volumes."""
        return Machine(dict(self.keys), dict(self.disks),
                       self.local().images | self.attached().images)

    def spans_volumes(self) -> bool:
        return any(image.volume for image in self.disks.values())

    def relocate(self, old: Image, new: Image) -> None:
        self.images[new] = self.images.pop(old)
        self.disks = {n: new if image == old else image for n, image in self.disks.items()}


@dataclass
class Guest:
    name: str
    uuid: str
    volume: str
    machine: Machine
    admin: dict[str, str] = field(default_factory=dict)  # keys that a rollback leaves alone
    apart: frozenset[str] = frozenset()  # UUIDs
    snapshots: dict[str, Machine] = field(default_factory=dict)
    host: str | None = None
    template_snapshots: set[str] = field(default_factory=set)  # taken while it was a template

    @property
    def directory(self) -> str:
        return f"/vmfs/{self.volume}/vms/{self.name}"

    @property
    def is_template(self) -> bool:
        return self.admin.get("template") == "yes"

    def path(self, image: Image) -> str:
        if image.volume:
            return f"/vmfs/{image.volume}/disks/{self.uuid}/{image.file}"
        return f"{self.directory}/{image.file}"

    def volumes(self) -> set[str]:
        return {self.volume} | {i.volume for i in self.machine.disks.values() if i.volume}

    def in_snapshot(self, image: Image) -> bool:
        return any(image in snapshot.images for snapshot in self.snapshots.values())

    def relocate(self, old: Image, new: Image) -> None:
        """An image takes its snapshots along."""
        for machine in self.machine, *self.snapshots.values():
            if old in machine.images:
                machine.relocate(old, new)

    def has_tag(self, tag: str) -> bool:
        return tag in self.admin.get("tags", "").split(",")


@dataclass
class Point:
    id: str
    guest: Guest  # as it was backed up
    objects: frozenset[str]  # the files at the target that it needs
    verified_damaged: bool = False
    restored_from: object = None  # the state of those files at its last trial restore


@dataclass
class Job:
    tag: str
    uuids: frozenset[str]
    keep: int


@dataclass
class Model:
    has_bin: bool  # releases before 0.3.0 lack these two
    has_salvage: bool
    guests: dict[str, Guest] = field(default_factory=dict)  # by name
    points: dict[str, Point] = field(default_factory=dict)  # by ID, oldest first
    jobs: dict[str, Job] = field(default_factory=dict)
    bin: dict[str, Guest] = field(default_factory=dict)  # by ID, oldest first
    inspected: set[str] = field(default_factory=set)  # entries whose files were compared
    replicas: dict[str, Guest] = field(default_factory=dict)  # at the second site, by UUID
    damaged: set[str] = field(default_factory=set)  # files at the target

    def by_uuid(self, uuid: str) -> Guest | None:
        return next((guest for guest in self.guests.values() if guest.uuid == uuid), None)

    def points_of(self, uuid: str) -> list[Point]:
        return [point for point in self.points.values() if point.guest.uuid == uuid]

    def is_damaged(self, point: Point) -> bool:
        return bool(point.objects & self.damaged)

    def selected_by(self, job: Job) -> list[Guest]:
        return [guest for guest in self.guests.values()
                if guest.uuid in job.uuids or (job.tag and guest.has_tag(job.tag))]

    def forbidden_hosts(self, guest: Guest) -> set[str]:
        return {other.host for other in self.guests.values() if other.host and other is not guest
                and (other.uuid in guest.apart or guest.uuid in other.apart)}
