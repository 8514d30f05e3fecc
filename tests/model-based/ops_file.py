# SPDX-License-Identifier: GPL-2.0-or-later
"""Single files, and the backup of the configuration."""
import os

from checks import check_image
from dice import Dice, NotApplicable
from lab import DATA, STATE, Lab
from model import Image, Machine, Model
from reply import EACH

STAND_IN_BYTES = 1 << 20  # of its file /disk, which is the first disk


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
    name = dice.one(n for n, then in guest.snapshots.items()
                    if not then.spans_volumes() and then.images.keys().isdisjoint(guest.aside()))
    get_file(lab, dice.host(), guest.snapshots[name], guest.name, "--snapshot", name)


def file_from_backup(model: Model, dice: Dice, lab: Lab) -> None:
    point = dice.one(point for point in model.points.values()
                     if not model.is_damaged(point) and not point.left_out)
    get_file(lab, dice.host(), point.guest.machine, point.guest.uuid, "--from", model.site.target,
             "--at", point.id)


def cluster_config(model: Model, dice: Dice, lab: Lab) -> None:
    key, target = ["--key-file", DATA / "backup.key"], DATA / f"config-{model.site.name}"
    lab.botella(dice.host(), "backup", "run", "--cluster-config", "--to", target, *key,
                "--keep", 1).exited(0)
    lab.botella(dice.host(), "cluster", "restore", "--from", target, *key,
                "--dry-run").exited(0).expect(["former_hosts", EACH, "host"], model.site.hosts)
