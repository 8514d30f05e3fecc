# SPDX-License-Identifier: GPL-2.0-or-later
"""Scenarios that add, browse and retire volumes, and register guests."""
from dice import Dice, NotApplicable
from lab import DATA, HOSTS, VOLUMES, Lab
from model import Model
from reply import EACH


def require_verbs(lab: Lab) -> None:
    """Releases before 0.3.0 lack them."""
    if lab.query("h1", "register", "--help").status:
        raise NotApplicable


def spare_volume(model: Model, dice: Dice, lab: Lab) -> None:
    """Only an empty LUN becomes a volume.  Retiring that erases nothing."""
    require_verbs(lab)
    lun, note = DATA / "spare.img", "/vmfs/spare/note"
    lab.run("h1", "truncate", "-s", "512M", lun).exited(0)
    lab.botella(dice.host(), "lun", "ls", lun).exited(0).expect(["luns", EACH, "content"],
                                                                ["empty"])
    reply = lab.botella(dice.host(), "volume", "create", "spare", lun).exited(0)
    reply.expect(["hosts", {"state": "mounted"}, "host"], HOSTS)
    lab.botella(dice.host(), "volume", "create", "other", lun).refused("it holds a volume")
    lab.run(dice.host(), "touch", note).exited(0)
    lab.botella(dice.host(), "volume", "retire", "spare", "--yes").refused("it holds a file")
    lab.botella(dice.host(), "volume", "retire", "spare", "--yes", "--keep-files").exited(0)
    lab.botella(dice.host(), "volume", "mount", lun).exited(0)
    lab.run(dice.host(), "rm", note).exited(0)
    lab.botella(dice.host(), "volume", "retire", "spare", "--yes").exited(0)
    lab.run("h1", "sh", "-c", f"rm {lun}*").exited(0)


def retire_needed(model: Model, dice: Dice, lab: Lab) -> None:
    require_verbs(lab)
    guests = [*model.guests.values(), *model.bin.values()]
    volume = dice.one(v for v in VOLUMES if any(v in guest.volumes() for guest in guests))
    lab.botella(dice.host(), "volume", "retire", volume, "--yes",
                "--keep-files").refused("a guest needs it")


def register(model: Model, dice: Dice, lab: Lab) -> None:
    """A guest whose folder was moved out of vms/ is found there, and comes back whole."""
    require_verbs(lab)
    guest = dice.guest(model, lambda one: not one.host)
    lab.run(dice.host(), "mv", guest.directory, f"/vmfs/{guest.volume}/found").exited(0)
    reply = lab.botella(dice.host(), "volume", "files", guest.volume, "found").exited(0)
    for image, data in guest.machine.images.items():
        if not image.volume:
            reply.expect(["entries", {"name": image.file}, "size_bytes"], [len(data)])
    reply = lab.botella(dice.host(), "register", guest.volume, "found").exited(0)
    reply.expect(["uuid"], [guest.uuid])
    lab.botella(dice.host(), "register", guest.volume, f"vms/{guest.name}",
                "--new-identity").refused("it is registered")
