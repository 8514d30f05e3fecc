# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands that create, define, start and stop guests."""
from typing import Iterator

from command import Command
from dice import MIB, TAGS, Dice
from lab import VOLUMES, Lab
from model import Guest, Image, Machine, Model
from reply import EACH, Reply

# The firmware finds nothing to boot and halts.  guest_io in helpers.sh uses the monitor.
FIXED_KEYS = ["display=none", "boot.order=disk", "failover.limit=0",
              "qemu.args=-qmp tcp:127.0.0.1:7000,to=7099,server=on,wait=off"]
MACHINE_KEYS = {"memory": ["16M", "24M", "32M"], "rtc": ["utc", "local", ""],
                "rng": ["yes", "no", ""], "nic.0.network": ["br0", ""]}
ADMIN_KEYS = {"tags": [*TAGS, ",".join(TAGS), ""], "owner": ["staff", "users", ""],
              "failover.priority": ["7", "500", ""]}


class Create(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.volume, self.tag, self.size = dice.one(VOLUMES), dice.one(TAGS), MIB
        self.new_name = dice.new_guest(model, self.volume)
        self.words = ["create", self.new_name, "--volume", self.volume, "--disk", self.size,
                      "memory=16M", f"tags={self.tag}", *FIXED_KEYS]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        image = Image("", "disk0.img")
        machine = Machine({"memory": "16M"}, {0: image}, {image: bytes(self.size)})
        self.add_guest(model, reply, Guest(self.new_name, reply.learn("uuid", ["uuid"]),
                                           self.volume, machine, {"tags": self.tag}))


class Set(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model)
        self.name, now = guest.name, guest.machine.keys | guest.admin
        keys = dice.sample(sorted((MACHINE_KEYS | ADMIN_KEYS).items()), dice.randint(1, 3))
        self.values = {key: dice.one(value for value in values if value != now.get(key, ""))
                       for key, values in keys}
        self.words = ["set", self.name, *(f"{key}={value}" for key, value in self.values.items())]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        guest = self.guest(model)
        for key, value in self.values.items():
            (guest.admin if key in ADMIN_KEYS else guest.machine.keys)[key] = value


class SetRule(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model).name
        other = dice.one(sorted(set(model.guests) - {self.name}))
        remove = self.guest(model).apart and dice.chance(0.3)
        self.apart = frozenset([] if remove else [model.guests[other].uuid])
        self.words = ["set", self.name, f"apart={other if self.apart else ''}"]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).apart = self.apart


class Rename(Command):
    needs_stopped = True

    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model)
        self.name = guest.name
        self.new_name = dice.one({dice.name(model, guest.volume)} - {self.name})
        self.words = ["rename", self.name, self.new_name]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).name = self.new_name
        model.guests[self.new_name] = model.guests.pop(self.name)


class Template(Command):
    needs_stopped = True

    def __init__(self, model: Model, dice: Dice) -> None:
        self.undo = any(guest.is_template for guest in model.guests.values())
        self.name = dice.guest(model, lambda guest: guest.is_template == self.undo).name
        self.words = ["template", self.name] + ["--undo"] * self.undo

    def obstacles(self, model: Model) -> Iterator[str]:
        if not self.undo and self.guest(model).machine.spans_volumes():
            yield "it has a disk on another volume"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).admin["template"] = "" if self.undo else "yes"


class Deploy(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model, lambda guest: guest.is_template).name
        self.volume = dice.one(VOLUMES)
        self.new_name = dice.new_guest(model, self.volume)
        self.words = ["create", self.new_name, "--from", self.name, "--volume", self.volume]
        self.words += ["--full"] * dice.chance(0.3)

    def obstacles(self, model: Model) -> Iterator[str]:
        if not self.guest(model).is_template:
            yield "it is not a template"
        if self.guest(model).machine.spans_volumes():
            yield "it has a disk on another volume"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        template = self.guest(model)
        self.add_guest(model, reply, Guest(
            self.new_name, reply.learn("uuid", ["guests", EACH, "uuid"]), self.volume,
            template.machine.local(), template.admin | {"template": ""}, template.apart))


class Start(Command):
    needs_stopped = True

    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model)
        self.name, self.host = guest.name, dice.host(other_than=guest.host)
        self.words = ["start", self.name, "--on", self.host]

    def obstacles(self, model: Model) -> Iterator[str]:
        if self.guest(model).is_template:
            yield "it is a template"
        if self.host in model.forbidden_hosts(self.guest(model)):
            yield f"it must be apart from a guest on {self.host}"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).host = self.host


class Migrate(Start):
    needs_stopped = False

    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model, lambda guest: guest.host)
        self.name, self.host = guest.name, dice.host(other_than=guest.host)
        self.words = ["migrate", self.name, self.host]

    def obstacles(self, model: Model) -> Iterator[str]:
        if not self.guest(model).host:
            yield "it is not running"
        yield from super().obstacles(model)


class Stop(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.name = dice.guest(model, lambda guest: guest.host).name
        self.words = ["stop", self.name]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).host = None
