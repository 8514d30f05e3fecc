# SPDX-License-Identifier: GPL-2.0-or-later
"""Replication to a second cluster, single files, and the backup of the configuration.

No guest stays protected, and none at the other site: cycles in the background would make the
replicas depend on timing."""
import os
from dataclasses import replace
from typing import Iterator

from checks import check_definition, check_folder, check_image
from command import Command
from dice import Dice, NotApplicable
from lab import DATA, FAR, STATE, TARGET, Lab
from model import Guest, Image, Machine, Model
from reply import EACH, Reply

FAR_GUESTS = "/vmfs/far/vms"
STAND_IN_BYTES = 1 << 20  # of its file /disk, which is the first disk


def is_replicable(guest: Guest) -> bool:
    return not guest.machine.spans_volumes()


def note_cycle(model: Model, guest: Guest) -> None:
    model.replicas[guest.uuid] = replace(guest, machine=guest.machine.local(),
                                         admin=dict(guest.admin), snapshots={})


class Sync(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model).name
        self.words = ["site", "sync", FAR, self.name] + ["--compare"] * dice.chance(0.2)

    def obstacles(self, model: Model) -> Iterator[str]:
        if not is_replicable(self.guest(model)):
            yield "it has a disk on another volume"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        note_cycle(model, self.guest(model))


def remove(model: Model, dice: Dice, lab: Lab) -> None:
    uuid = dice.one(model.replicas)
    lab.botella(FAR, "site", "remove", "lab", uuid, "--yes").exited(0)
    del model.replicas[uuid]


def rehearse(model: Model, dice: Dice, lab: Lab) -> None:
    """The clone has the replica's disks.  It has no operating system, so the test must fail."""
    replica = dice.one(guest for guest in model.replicas.values() if guest.machine.disks)
    clone = f"{replica.name}-test"
    reply = lab.botella(FAR, "site", "test", "lab", replica.uuid, "--timeout", "1s", "--keep")
    reply.refused("the clone does not boot")
    reply.expect(["guests", {"guest": clone}, "started"], [True])
    check_folder(lab, FAR, f"{FAR_GUESTS}/{clone}", replica.machine)
    lab.botella(FAR, "stop", clone).exited(0)
    lab.botella(FAR, "delete", clone, "--all", "--yes", "--purge").exited(0)


def write_at_far(lab: Lab, dice: Dice, name: str, machine: Machine) -> None:
    check_folder(lab, FAR, f"{FAR_GUESTS}/{name}", machine)
    _, image = dice.one(sorted(machine.disks.items()))
    command, machine.images[image] = dice.write(machine.images[image])
    lab.run(FAR, "qemu-io", "-f", "raw", "-t", "none", "-d", "unmap", "-c", command, "-c", "flush",
            f"{FAR_GUESTS}/{name}/{image.file}").exited(0)


def undo_failover(model: Model, dice: Dice, lab: Lab) -> None:
    """A failover of any replica, whatever has become of its guest.  The next cycle undoes it."""
    replica = dice.one(guest for guest in model.replicas.values() if guest.machine.disks)
    lab.botella(FAR, "site", "failover", "lab", replica.uuid, "--force", "--no-start",
                "--yes").exited(0)
    check_definition(lab, FAR, replica, f"{FAR_GUESTS}/{replica.name}/guest.conf")
    write_at_far(lab, dice, replica.name, replica.machine)
    lab.botella(FAR, "site", "demote", "lab", replica.name, "--yes").exited(0)


def choose_traveller(model: Model, dice: Dice) -> Guest:
    return dice.guest(model, lambda guest: not guest.host and is_replicable(guest)
                      and guest.machine.disks)


def come_back(model: Model, dice: Dice, lab: Lab, guest: Guest, kept: Machine | None) -> None:
    """The guest is written to at the other site, and fails back."""
    write_at_far(lab, dice, guest.name, guest.machine)
    lab.botella(FAR, "site", "failback", "lab", "--yes").exited(0).expect(
        ["guests", EACH, "uuid"], [guest.uuid])
    note_cycle(model, guest)
    host = dice.host()
    names = sorted(os.listdir(lab.path(host, f"{guest.directory}/.snapshots")))
    if kept:
        found = next((name for name in names if name.startswith("kept-")), "kept-missing")
        check_folder(lab, host, f"{guest.directory}/.snapshots/{found}", kept)
    lab.helper("delete_points", host, guest.name)


def switch_over(model: Model, dice: Dice, lab: Lab) -> None:
    guest = choose_traveller(model, dice)
    lab.botella(dice.host(), "site", "switchover", FAR, guest.name, "--yes").exited(0)
    lab.query(dice.host(), "list").expect([{"uuid": guest.uuid}], [])
    come_back(model, dice, lab, guest, None)


def fail_over(model: Model, dice: Dice, lab: Lab) -> None:
    """The guest gives way, and what it had written since its last cycle is kept."""
    guest = choose_traveller(model, dice)
    lab.botella(dice.host(), "site", "sync", FAR, guest.name).exited(0)
    diverged = guest.machine.local()
    _, image = dice.one(sorted(diverged.disks.items()))
    command, diverged.images[image] = dice.write(diverged.images[image])
    lab.run(dice.host(), "qemu-io", "-f", "raw", "-t", "none", "-d", "unmap", "-c", command,
            "-c", "flush", guest.path(image)).exited(0)
    lab.botella(FAR, "site", "failover", "lab", guest.uuid, "--no-start", "--yes").exited(0)
    lab.botella("h1", "site", "protect", FAR, guest.name, "--rpo", "24h").exited(0)
    lab.helper("await_demotion", guest.name)
    lab.botella("h1", "site", "unprotect", FAR, guest.uuid).exited(0)
    come_back(model, dice, lab, guest, diverged)


def get_file(lab: Lab, host: str, machine: Machine, *source: object) -> None:
    copy = str(STATE / "file")
    if not os.path.exists(DATA / "tree") or not machine.disks:
        raise NotApplicable
    lab.botella(host, "file", "ls", *source[:1], "/", *source[1:]).exited(0)
    disk = machine.disks[min(machine.disks)]
    lab.botella(host, "file", "get", source[0], f"/{disk.file}:1/disk", *source[1:], "--to", copy,
                "--force").exited(0)
    check_image(lab, host, copy, machine.images[Image("", disk.file)][:STAND_IN_BYTES])


def file_from_snapshot(model: Model, dice: Dice, lab: Lab) -> None:
    guest = dice.guest(model, lambda guest: guest.snapshots)
    name = dice.one(sorted(n for n, then in guest.snapshots.items() if not then.spans_volumes()))
    get_file(lab, dice.host(), guest.snapshots[name], guest.name, "--snapshot", name)


def file_from_backup(model: Model, dice: Dice, lab: Lab) -> None:
    point = dice.one(point for point in model.points.values() if not model.is_damaged(point))
    get_file(lab, dice.host(), point.guest.machine, point.guest.uuid, "--from", TARGET, "--at",
             point.id)


def cluster_config(model: Model, dice: Dice, lab: Lab) -> None:
    key = ["--key-file", DATA / "backup.key"]
    lab.botella(dice.host(), "backup", "run", "--cluster-config", "--to", DATA / "config", *key,
                "--keep", 1).exited(0)
    lab.botella(dice.host(), "cluster", "restore", "--from", DATA / "config", *key,
                "--dry-run").exited(0).expect(["former_hosts", EACH, "host"], ["h1", "h2", "h3"])
