# SPDX-License-Identifier: GPL-2.0-or-later
"""Random choices of arguments."""
import random
from typing import Callable, Iterable, TypeVar

from lab import Site
from model import Guest, Model

T = TypeVar("T")
NAMES = [f"vm{n}" for n in range(1, 9)]  # few, so that they are reused
TAGS = ("red", "blue")
GUESTS_MAX = 5
MIB = 1 << 20


class NotApplicable(Exception):
    """The model has nothing to apply the operation to.  Raised before any command is run."""


class Dice(random.Random):
    focus: str | None = None  # the only guest that guest() may choose
    touched: list[Guest]  # those that guest() has chosen
    site: Site  # where the step takes place

    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def one(self, items: Iterable[T]) -> T:
        choices = list(items)
        if not choices:
            raise NotApplicable
        return self.choice(choices)

    def host(self, other_than: str | None = None) -> str:
        return self.one(host for host in self.site.hosts if host != other_than)

    def volume(self, other_than: str | None = None) -> str:
        return self.one(volume for volume in self.site.volumes if volume != other_than)

    def guest(self, model: Model, where: Callable[[Guest], object] = bool) -> Guest:
        self.touched.append(self.one(guest for name, guest in sorted(model.guests.items())
                                     if where(guest) and self.focus in (None, name)))
        return self.touched[-1]

    def name(self, model: Model, volume: str) -> str:
        """Mostly a free name; sometimes one that is taken on this volume."""
        if self.chance(0.1):
            return self.one(sorted(n for n, g in model.guests.items() if g.volume == volume))
        reusable = {replica.name for each in model.sites() for replica in each.replicas.values()}
        if reusable - set(model.guests) and self.chance(0.3):
            return self.one(sorted(reusable - set(model.guests)))
        return self.one(name for name in NAMES if name not in model.guests)

    def new_guest(self, model: Model, volume: str) -> str:
        if len(model.guests) >= GUESTS_MAX:
            raise NotApplicable
        return self.name(model, volume)

    def write(self, data: bytes) -> tuple[str, bytes]:
        """Returns a qemu-io command, and what it turns the data into."""
        unit = self.choice((512, 4096, 65536))
        start = self.randrange(len(data) // unit) * unit
        length = min(self.randint(1, 300_000 // unit) * unit, len(data) - start)
        byte = 0 if self.chance(0.15) else self.randint(1, 255)
        return (f"write {f'-P {byte}' if byte else '-z -u'} {start} {length}",
                data[:start] + bytes([byte]) * length + data[start + length:])
