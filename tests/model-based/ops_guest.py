# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands that create, define, start and stop guests."""
from typing import Iterator

from command import Command
from dice import MIB, TAGS, Dice
from lab import Lab
from model import EMPTY_DRIVE, Guest, Image, Machine, Memory, Model
from reply import EACH, Reply

# The firmware finds nothing to boot and halts.  guest_io in helpers.sh uses the monitor.
MONITOR = "-qmp tcp:127.0.0.1:7000,to=7099,server=on,wait=off"
FIXED_KEYS = ["display=none", "boot.order=disk", "failover.limit=0", "shutdown.timeout=1s",
              f"qemu.args={MONITOR}"]
MACHINE_KEYS = {"memory": ["16M", "24M", "32M"], "rtc": ["utc", "local", ""],
                "rng": ["yes", "no", ""], "nic.0.network": []}  # the site's
ADMIN_KEYS = {"tags": [*TAGS, ",".join(TAGS), ""], "owner": ["staff", "users", ""],
              "failover.priority": ["7", "500", ""]}


class Create(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        self.volume, self.tag, self.size = dice.volume(), dice.one(TAGS), MIB
        self.new_name = dice.new_guest(model, self.volume)
        self.words = ["create", self.new_name, "--volume", self.volume, "--disk", self.size,
                      "memory=16M", f"tags={self.tag}", *FIXED_KEYS]
        self.network = model.site.network * dice.chance(0.5)
        self.words += [f"nic.0.network={self.network}"] * bool(self.network)

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume == self.volume

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        image = Image("", "disk0.img")
        machine = Machine({"memory": "16M", "nic.0.network": self.network, "qemu.args": MONITOR}
                          | EMPTY_DRIVE, {0: image}, {image: bytes(self.size)})
        self.add_guest(model, reply, Guest(self.new_name, reply.learn("uuid", ["uuid"]),
                                           self.volume, machine, {"tags": self.tag}))


class Set(Command):
    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model)
        self.name, now = guest.name, guest.machine.keys | guest.admin
        choices = MACHINE_KEYS | ADMIN_KEYS | {"nic.0.network": [model.site.network, ""]}
        keys = dice.sample(sorted(choices.items()), dice.randint(1, 3))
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
        self.volume = dice.volume()
        self.new_name = dice.new_guest(model, self.volume)
        self.words = ["create", self.new_name, "--from", self.name, "--volume", self.volume]
        self.words += ["--full"] * dice.chance(0.3)

    def obstacles(self, model: Model) -> Iterator[str]:
        if not self.guest(model).is_template:
            yield "it is not a template"
        if self.guest(model).machine.spans_volumes():
            yield "it has a disk on another volume"

    def needs_room(self, model: Model, volume: str) -> bool:
        return volume in (self.volume, self.guest(model).volume)

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        template = self.guest(model)
        self.add_guest(model, reply, Guest(
            self.new_name, reply.learn("uuid", ["guests", EACH, "uuid"]), self.volume,
            template.machine.local(), template.admin | {"template": "", "tags": "", "owner": ""},
            template.apart))


class Start(Command):
    needs_stopped = True
    discards = False

    def __init__(self, model: Model, dice: Dice) -> None:
        guest = dice.guest(model)
        self.name, self.host = guest.name, dice.host(other_than=guest.host)
        self.discards = bool(guest.memory) and dice.chance(0.3)
        self.words = ["start", self.name, "--on", self.host] + ["--discard-memory"] * self.discards

    def resumed(self, model: Model) -> Memory | None:
        return None if self.discards else self.guest(model).memory

    def may_fail(self, model: Model) -> bool:
        memory = self.resumed(model)
        return bool(memory and (memory.written or self.guest(model).has_pending_device()))

    def obstacles(self, model: Model) -> Iterator[str]:
        machine, memory = self.guest(model).machine, self.resumed(model)
        if memory and memory.contents != machine.contents():
            yield "a disk has changed since it was suspended"
        if model.lacks_file(machine):
            yield "a disk or its CD image is missing"
        if self.guest(model).is_template:
            yield "it is a template"
        if self.host in model.forbidden_hosts(self.guest(model)):
            yield f"it must be apart from a guest on {self.host}"

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        guest = self.guest(model)
        guest.memory = self.resumed(model)
        if not guest.host:
            reply.expect(["resumed"], [True if guest.memory else None])
        guest.run_on(self.host)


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
        self.name = dice.guest(model, lambda guest: guest.host
                               or (guest.memory and model.has_census)).name
        self.words = ["stop", self.name]

    def apply(self, model: Model, reply: Reply, lab: Lab) -> None:
        self.guest(model).host = self.guest(model).memory = None
