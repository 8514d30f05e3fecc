# SPDX-License-Identifier: GPL-2.0-or-later
"""A sequence of host faults.  After each: was the administrator told, and is all as before?"""
from dice import Dice
from lab import MAIN, Lab
from reply import EACH
from sequence import Totals

GUESTS = ("db", "mail", "app", "web")  # in start order


class Faults:
    def __init__(self, lab: Lab, seed: int, without: set[str], totals: Totals) -> None:
        self.lab, self.totals, self.steps = lab, totals, 0
        self.dice = Dice(seed)
        self.dice.site = MAIN
        self.names = [name for name in FAULTS if name not in without]
        self.deck: list[str] = []
        self.running = set(GUESTS)
        self.automatic = self.dice.one(GUESTS)  # it has start = auto, and is never stopped
        self.moved: set[str] = set()  # for their uplink
        for order, name in enumerate(GUESTS, 1):
            self.run("create", name, "memory=32M", "display=none", "nic.0.network=br1",
                     "shutdown.timeout=1s", f"start.order={order}", "--disk", "1M",
                     f"start={'auto' if name == self.automatic else 'manual'}")
            self.run("start", name, "--on", self.dice.host())

    def run(self, *words: object) -> None:
        self.lab.botella(self.dice.host(), *words).exited(0)

    def guests_on(self, host: str) -> list[str]:
        return list(self.lab.query(host, "list").pick([{"host": host}, "name"]))

    def busy_host(self) -> tuple[str, list[str]]:
        host = self.dice.one(filter(self.guests_on, MAIN.hosts))
        return host, self.guests_on(host)

    def ordered(self) -> list[str]:
        return [name for name in GUESTS if name in self.running]

    def await_guests(self, host: str) -> None:
        self.lab.helper("await_running", host, *sorted(self.running))

    def told(self, *patterns: str) -> None:
        self.lab.helper("told_of", *patterns)

    def told_restarts(self, guests: list[str]) -> None:
        self.told(*(f"guest.restarted .* {name} [(][>0-9. ]+ s[)]" for name in guests))

    def step(self) -> None:
        self.deck = self.deck or self.dice.sample(self.names, len(self.names))
        name = self.deck.pop()
        self.steps += 1
        self.lab.script.comment(f"step {self.steps}: {name}")
        self.lab.helper("told_mark")
        FAULTS[name](self)
        self.await_guests(self.dice.host())
        self.lab.helper("await_repair")
        self.lab.botella(self.dice.host(), "alarm", "ack", "guest.restarted")
        self.totals[name, True] += 1

    def finish(self) -> None:
        self.lab.helper("told_mark")
        self.none()

    def none(self) -> None:
        """What users do raises no alarm."""
        name = self.dice.one(name for name in GUESTS if name != self.automatic)
        self.run("stop" if name in self.running else "start", name)
        self.running ^= {name}
        host, guests = self.busy_host()
        self.run("migrate", self.dice.one(guests), self.dice.host(other_than=host))
        self.lab.helper("sleep", 40)
        self.lab.helper("told_nothing")

    def path(self) -> None:
        host = self.dice.host()
        self.lab.helper("fault_path", host, "break")
        self.told(f"host {host}: volume fast .*path")
        self.lab.helper("fault_path", host, "repair")

    def uplink(self) -> None:
        host, guests = self.busy_host()
        self.lab.helper("fault_uplink", host, "break")
        self.told(f"host {host}: .* br1")
        for name in sorted(set(guests) - self.moved):
            self.lab.helper("await_leaving", host, name)
        self.moved.update(guests)
        self.lab.helper("fault_uplink", host, "repair")

    def qemu(self) -> None:
        host, (name, *_) = self.busy_host()
        self.lab.helper("fault_qemu", host, "break", name)
        self.told(f"guest {name} ")
        self.lab.helper("fault_qemu", host, "repair", name)

    def crash(self) -> None:
        host, (name, *_) = self.busy_host()
        self.lab.run(host, "pkill", "-9", "-f", f"guest={name},").exited(0)
        self.told_restarts([name])

    def botellad(self) -> None:
        host, guests = self.busy_host()
        self.lab.helper("fault_botellad", host, "break")
        self.told(f"host {host} ", *(f"guest {name} " for name in guests))
        self.lab.helper("fault_botellad", host, "repair")

    def disk(self) -> None:
        host = self.dice.host()
        self.lab.helper("fault_disk", host, "break")
        self.told(f"host {host}: .*/var/lib/botella")
        self.lab.helper("fault_disk", host, "repair")

    def array(self) -> None:
        self.lab.helper("fault_array", "break")
        self.told("volume fast ", *(f"guest {name} " for name in self.ordered()))
        self.lab.query(self.dice.host(), "status").expect(["guests", EACH, "name"], GUESTS)
        self.lab.helper("fault_array", "repair")
        self.await_guests(self.dice.host())
        self.told_restarts(self.ordered())

    def host(self) -> None:
        host, guests = self.busy_host()
        self.lab.helper("kill_host", host)
        self.told(f"host {host} ")
        self.await_guests(self.dice.host(other_than=host))
        self.told_restarts(guests)
        self.lab.helper("boot_host", host)
        self.lab.helper("await_mounts", "fast")
        self.run("host", "release", host)

    def boot(self) -> None:
        """In any order.  The array may be late, and a host may come only after all guests."""
        self.lab.helper("cut_power")
        parts = self.dice.sample(MAIN.hosts, len(MAIN.hosts))
        first, absent = parts[0], parts.pop() if self.dice.chance(0.4) else None
        if self.dice.chance(0.5):
            self.lab.helper("fault_array", "break")
            parts.insert(self.dice.randint(1, len(parts)), "array")
        for part in parts:
            words = ("fault_array", "repair") if part == "array" else ("boot_host", part)
            self.lab.helper(*words)
            self.lab.helper("sleep", self.dice.one((0, 0, 10, 25)))
        self.await_guests(first)
        self.lab.helper("entered_in_order", "running", *self.ordered())
        if absent:
            self.told(f"host {absent} ")
            self.lab.helper("boot_host", absent)

    def power(self) -> None:
        self.boot()
        self.told_restarts(self.ordered())

    def shutdown(self) -> None:
        self.run("cluster", "shutdown", "--timeout", "2min")
        self.lab.helper("entered_in_order", "shutting-down", *reversed(self.ordered()))
        self.boot()


FAULTS = {f"fault-{step.__name__}": step for step in (
    Faults.none, Faults.path, Faults.uplink, Faults.qemu, Faults.crash, Faults.botellad,
    Faults.disk, Faults.array, Faults.host, Faults.power, Faults.shutdown)}
