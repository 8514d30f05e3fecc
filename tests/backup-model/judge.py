# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares what is stored with the model: which points are there, and what they restore to."""
from collections import Counter
from pathlib import Path
from typing import Any

import retention
from hosts import Answer, Fault, Hosts, eventually
from retention import Rule
from state import SECTOR, Backup, Chain, Disks, Guest, Point, State, patched


def first_difference(got: Disks, wanted: Disks) -> str:
    if got.keys() != wanted.keys():
        return f"it has the disks {sorted(got)} instead of {sorted(wanted)}"
    for name, data in wanted.items():
        if got[name] != data:
            offset = next(at for at in range(0, len(data) + SECTOR, SECTOR)
                          if got[name][at:at + SECTOR] != data[at:at + SECTOR])
            return f"{name} differs at offset {offset}"
    return ""


def fingerprint(files: list[Path]) -> object:
    return [path.exists() and (path.stat().st_size, path.stat().st_ctime_ns) for path in files]


class Judge:
    def __init__(self, hosts: Hosts, state: State, counts: Counter[str], scratch: str) -> None:
        self.hosts = hosts
        self.state = state
        self.counts = counts
        self.scratch = scratch  # the name of the guests that it restores

    def restore(self, chain: Chain, point: Point, **options: object) -> Answer:
        return self.hosts.call("backup.restore", guest=chain.guest.name, at=point.backup.id,
                               from_=self.state.address_of(chain.folder), **options)

    def compare(self, name: str, backup: Backup) -> None:
        """The guest of that name has just been restored from the backup."""
        got = self.hosts.disks_of(name)
        first = got.get("disk0.img", b"")
        taken = {offset: rot for offset, rot in backup.unprovable.items()
                 if first[offset:offset + SECTOR] == rot}
        backup.disks["disk0.img"] = patched(backup.disks["disk0.img"], taken)
        backup.unprovable = {}

        difference = first_difference(got, backup.disks)
        if not difference:
            self.counts["restored bytes compared"] += 1
            return
        with_rot = backup.disks | {"disk0.img": patched(backup.disks["disk0.img"],
                                                        backup.guest.rot)}
        kind = "good data is replaced by the LUN's" if got == with_rot else "wrong bytes"
        raise Fault(kind, f"{backup}: {difference}")

    def compare_guest(self, guest: Guest, kind: str) -> None:
        wanted = guest.disks | {"disk0.img": patched(guest.disks["disk0.img"], guest.rot)}
        difference = first_difference(self.hosts.disks_of(guest.name), wanted)
        if difference:
            raise Fault(kind, f"{guest.name}: {difference}")

    def restore_failure(self, chain: Chain, point: Point) -> str:
        """Restores and compares it, unless its files are as they were the last time."""
        files = fingerprint(point.files)
        if point.tried and point.tried[0] == files:
            return point.tried[1]

        failure = self.restore(chain, point, as_=self.scratch).failure
        if not failure:
            self.compare(self.scratch, point.backup)
            self.hosts.delete(self.scratch)
        elif self.hosts.folder_of(self.scratch).exists():
            raise Fault("a failed restore leaves a guest", f"{point.backup}: {failure}")
        else:
            self.counts["restore of a damaged point fails"] += 1

        point.tried = files, failure
        return failure

    def must_restore(self, chain: Chain, point: Point, kind: str) -> None:
        failure = self.restore_failure(chain, point)
        if failure:
            raise Fault(kind, f"{point.backup} in {chain.folder}: {failure}")

    def claim(self, view: str, backup: Backup, chains: list[Chain]) -> str:
        """A view says that one of these chains has the backup.  Returns the judgement."""
        places = [(chain, chain.points[backup.id]) for chain in chains if backup.id in chain.points]
        if any(not self.restore_failure(chain, point) for chain, point in places):
            return f"claim restored: {view}"

        if any(chain.has_only_unseen_wounds(point) for chain, point in places):
            return "claim excused: nothing has read the damage"
        if any(backup.id in chain.vanished for chain in chains):
            return "claim excused: nothing has seen the loss"

        if not places:
            where = ", ".join(str(chain.folder) for chain in chains) or "any target"
            raise Fault(f"{view} claims a point that is not there", f"{backup} is not in {where}")
        raise Fault(f"{view} claims a point that does not restore",
                    f"{backup}: {self.restore_failure(*places[0])}")

    def alarms_of(self, guest: Guest) -> list[dict[str, Any]]:
        return [alarm for alarm in self.hosts.ask("status")["alarm_details"]
                if alarm.get("kind") == "guest.data_changed" and
                alarm["values"]["guest"] == guest.name]

    def has_alarm(self, guest: Guest) -> bool:
        return bool(self.alarms_of(guest))

    def await_no_alarm(self, guest: Guest) -> None:
        def check() -> None:
            if self.has_alarm(guest):
                raise Fault("a false alarm about changed data", guest.name)
        eventually(check)

    def await_alarm(self, guest: Guest, kind: str) -> None:
        def check() -> None:
            if not self.has_alarm(guest):
                raise Fault(kind, f"{guest.name} has no alarm guest.data_changed")
        eventually(check)

    def pruned(self, chain: Chain, rule: Rule | None, reported: list[str] | None) -> None:
        """After a command that has applied the rule, and reported these points as removed."""
        stored = chain.stored_ids()
        if stored - chain.points.keys():
            raise Fault("a point that no command has reported",
                        f"{sorted(stored - chain.points.keys())} of {chain}")

        gone = [point for id, point in chain.points.items() if id not in stored]
        for point in chain.points.values():
            reason = retention.why_it_stays(chain, point, rule)
            if reason and point in gone:
                raise Fault(f"deleted {reason}",
                            f"{point.backup} in {chain.folder}, whose owner is {point.owner}")
            if reason and rule:
                self.counts[f"spared {reason}"] += 1

        left = [point for point in retention.expired(chain, rule) if point not in gone]
        if left and not chain.guest.may_be_held:
            raise Fault("an expired point stays", f"{left[0].backup} in {chain.folder}")
        if left:
            self.await_alarm(chain.guest, "an expired point stays")

        ids = sorted(point.backup.id for point in gone)
        if reported is not None and sorted(reported) != ids:
            raise Fault("a prune is misreported", f"{chain}: {reported} instead of {ids}")

        for id in ids:
            del chain.points[id]
            self.counts["expired point is gone"] += 1
        chain.drop_healed_wounds()

    def check_stored(self) -> None:
        """After every step: no other point has gone, and none that was tried has been harmed."""
        for chain in self.state.chains():
            self.pruned(chain, None, None)
        for chain, point in self.state.points():
            if point.tried and chain.is_whole(point):
                self.must_restore(chain, point, "a point has lost its data")
