# SPDX-License-Identifier: GPL-2.0-or-later
"""The faults of the mixed model.  That of a host lasts until the end of its round; those of a
guest or of the whole site are repaired at once, while the others are still there."""
from dice import NotApplicable
from lab import MAIN
from reply import EACH
from stage import Stage
from world import DMZ_HOST, Fault


def hold(stage: Stage, host: str, kind: str, *patterns: str) -> None:
    """A fault that the function fault_KIND of faults.sh makes and repairs."""
    stage.lab.helper(f"fault_{kind}", host, "break")
    stage.hold(host, Fault(kind, lambda: stage.lab.helper(f"fault_{kind}", host, "repair"),
                           patterns))


def path(stage: Stage) -> None:
    host = stage.victim()
    hold(stage, host, "path", f"host {host}: volume fast .*path")


def uplink(stage: Stage) -> None:
    host = stage.victim()
    hold(stage, host, "uplink", f"host {host}: .* br1")


def disk(stage: Stage) -> None:
    host = stage.victim()
    hold(stage, host, "disk", f"host {host}: .*/var/lib/botella")


def silence_of(stage: Stage, host: str) -> str:
    """An empty host in maintenance is expected to go, so it is not called silent at first."""
    if host in stage.world.maintenance:
        return f"host {host} |no connection to host {host}:"
    return f"host {host} "


def botellad(stage: Stage) -> None:
    stage.await_progress()  # a frozen botellad would keep a migration from ending
    host = stage.victim(busy=True)
    guests = stage.guests_on(host)
    hold(stage, host, "botellad", silence_of(stage, host), *(f"guest {name} " for name in guests))


def split(stage: Stage) -> None:
    host = stage.victim()
    hold(stage, host, "split", silence_of(stage, host))


def deaf(stage: Stage) -> None:
    """A one-way link: the host sends, but receives nothing."""
    host = stage.victim()
    hold(stage, host, "deaf", f"host {host}[ :]")


def switch_off(stage: Stage, host: str) -> None:
    stage.lab.helper("kill_host", host)
    stage.hold_off(host)


def host(stage: Stage) -> None:
    stage.await_progress()
    victim = stage.victim()
    guests = stage.guests_on(victim)
    switch_off(stage, victim)
    if stage.dice.chance(0.5):
        stage.await_progress()
        stage.told_restarts([name for name in guests if name in stage.look()])


def bridge(stage: Stage) -> None:
    """A restart of the network service makes the bridge anew, without the guests' taps."""
    stage.lab.helper("fault_bridge", stage.victim(busy=True))


def running_guest(stage: Stage) -> tuple[str, str]:
    stage.await_progress()
    where = stage.dice.one(host for host in stage.world.hosts(None) if stage.guests_on(host))
    return where, stage.dice.one(stage.guests_on(where))


def qemu(stage: Stage) -> None:
    where, name = running_guest(stage)
    stage.lab.helper("fault_qemu", where, "break", name)
    stage.told(f"guest {name} ")
    stage.lab.helper("fault_qemu", where, "repair", name)


def crash(stage: Stage) -> None:
    where, name = running_guest(stage)
    if name in stage.crashed or where in stage.world.maintenance:
        raise NotApplicable  # after repeated crashes it would stay down
    stage.crashed.add(name)
    stage.lab.run(where, "pkill", "-9", "-f", f"guest={name},").exited(0)
    stage.told_restarts([name])


def begin_site_fault(stage: Stage) -> list[str]:
    """Checks the alarms of earlier faults, which it may hide.  Returns the running guests."""
    if stage.world.hosts("botellad", "removed"):
        raise NotApplicable
    stage.await_progress()
    for fault in stage.world.faults.values():
        stage.told(*fault.patterns)
    return [name for name in stage.world.wanted() if name in stage.look()]


def array(stage: Stage) -> None:
    running = begin_site_fault(stage)
    stage.lab.helper("fault_array", "break")
    stage.told("volume fast ", *(f"guest {name} " for name in running))
    stage.lab.query(stage.host(), "status").expect(["guests", EACH, "name"],
                                                   [*stage.world.guests, "data"])
    stage.lab.helper("fault_array", "repair")
    stage.release_hosts()
    stage.await_progress()
    stage.told_restarts([name for name in running if name in stage.look()])


def cycle_power(stage: Stage, was_shut_down: bool = False) -> None:
    """Hosts boot in any order.  The array may be late, and one host may stay off."""
    world, dice = stage.world, stage.dice
    dmz = [DMZ_HOST] if stage.has_dmz else []
    stage.cut_power(*world.powered(), *dmz)
    world.faults.clear()

    parts = dice.sample(MAIN.hosts, len(MAIN.hosts))
    if dice.chance(0.4):
        stage.hold_off(parts.pop(), was_shut_down)
        stage.is_planned = False
    parts += dmz
    if dice.chance(0.5):
        stage.lab.helper("fault_array", "break")
        parts.insert(dice.randint(1, len(parts)), "array")
        stage.is_planned = False

    for part in parts:
        if part == "array":
            stage.lab.helper("fault_array", "repair")
        else:
            stage.boot(part)
        stage.lab.helper("sleep", dice.one((0, 0, 5, 15)))

    stage.release_hosts()
    stage.await_progress()
    if not world.faults:
        stage.lab.helper("entered_in_order", "starting",
                         *(name for name in world.wanted() if name in stage.look()))


def power(stage: Stage) -> None:
    running = begin_site_fault(stage)
    cycle_power(stage)
    stage.told_restarts([name for name in running if name in stage.look()])


FAULTS = {f"fault-{step.__name__}": (step, weight) for step, weight in (
    (path, 3), (uplink, 4), (disk, 2), (botellad, 2), (split, 4), (deaf, 3), (host, 5),
    (bridge, 2), (qemu, 1), (crash, 2), (array, 1), (power, 1))}
