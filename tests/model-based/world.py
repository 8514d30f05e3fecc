# SPDX-License-Identifier: GPL-2.0-or-later
"""What the mixed model knows about its lab, and which guests must then run (promise L1)."""
from dataclasses import dataclass, field
from typing import Callable, NamedTuple

from lab import MAIN

CA_HOST = "h1"
DMZ_HOST = "h4"  # only in a lab with two zones; it has no volume


@dataclass
class Guest:
    order: int
    hosts: tuple[str, ...] = MAIN.hosts  # failover.hosts
    apart: str | None = None
    wanted: bool | None = True  # None: a command for it has had no clear outcome


class Fault(NamedTuple):
    """It lasts until the end of its round."""
    kind: str
    repair: Callable[[], None]
    patterns: tuple[str, ...] = ()  # of the alarms that must be sent


class Seen(NamedTuple):
    """A guest's QEMU, as seen from outside."""
    host: str
    runs: bool
    is_plugged: bool  # its tap is on the bridge


@dataclass
class World:
    guests: dict[str, Guest]
    faults: dict[str, Fault] = field(default_factory=dict)  # at most one per host
    maintenance: set[str] = field(default_factory=set)  # by an administrator's command
    # The last part of each host's address.
    numbers: dict[str, int] = field(
        default_factory=lambda: {host: 10 + int(host[1]) for host in (*MAIN.hosts, DMZ_HOST)})

    def hosts(self, *kinds: str | None) -> list[str]:
        """Those with a fault of one of these kinds; None stands for no fault."""
        return [host for host in MAIN.hosts
                if (self.faults[host].kind if host in self.faults else None) in kinds]

    def working(self) -> list[str]:
        """The hosts that can take commands and start guests, in maintenance or not."""
        return self.hosts(None, "path", "uplink")

    def powered(self) -> list[str]:
        return [host for host in MAIN.hosts if host not in self.hosts("off", "removed")]

    def wanted(self) -> list[str]:
        """In start order."""
        return sorted((name for name, guest in self.guests.items() if guest.wanted),
                      key=lambda name: self.guests[name].order)

    def candidates(self, name: str, seen: dict[str, list[Seen]]) -> set[str]:
        """The hosts on which nothing forbids the guest to start."""
        guest = self.guests[name]
        barred = {other.host for other in seen.get(guest.apart or "", [])}
        return (set(self.working()) & set(guest.hosts)) - self.maintenance - barred

    def violations(self, seen: dict[str, list[Seen]]) -> list[str]:
        """What must not be true even for a moment."""
        found = []
        for name, guest in self.guests.items():
            hosts = {qemu.host for qemu in seen.get(name, []) if qemu.runs}
            if hosts & {qemu.host for qemu in seen.get(guest.apart or "", []) if qemu.runs}:
                found.append(f"{name} and {guest.apart} run on one host")
        return found

    def complaint(self, name: str, seen: dict[str, list[Seen]]) -> str | None:
        """What may be true of this guest only for a limited time."""
        guest, qemus = self.guests[name], seen.get(name, [])
        candidates = self.candidates(name, seen)
        if guest.wanted is None:
            return None
        if not guest.wanted:
            return f"{name} still has a QEMU" if qemus else None
        if len(qemus) > 1:
            return f"{name} has a QEMU on {len(qemus)} hosts"
        if not qemus or not qemus[0].runs:
            return f"{name} is down, but could run on {sorted(candidates)}" if candidates else None

        host = qemus[0].host
        linked = candidates - set(self.hosts("uplink"))
        if not qemus[0].is_plugged:
            return f"{name} is not connected to its bridge on {host}"
        if host in self.hosts("uplink") and linked:
            return f"{name} has no uplink on {host}, but would have one on {sorted(linked)}"
        return None

    def complaints(self, seen: dict[str, list[Seen]]) -> list[str]:
        return [text for name in self.guests if (text := self.complaint(name, seen))]
