# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks after a round.  An interrupted operation must have happened wholly or not at all."""
import errno
import json
import os
from contextlib import suppress
from random import Random

from cluster import HOSTS, SMALL, SPARE, TARGET, Cluster, retry
from reference import Failure
from worker import POINTS, Guest, read_durable


def require(condition: object, text: str) -> None:
    if not condition:
        raise Failure(text)


def folders(cluster: Cluster, volume: str) -> set[str]:
    return {path.name for path in cluster.path("h1", f"/vmfs/{volume}/vms").glob("[!.]*")}


def stop_guests(cluster: Cluster) -> None:
    for guest in cluster.botella("h1", "list"):
        if guest.get("wanted") == "running" or guest["state"] != "stopped":
            cluster.botella("h1", "stop", guest["name"])
    # A host that is back before its recovery keeps its run records for JUDGE_ORPHANS_MS.
    for volume in SMALL, SPARE:
        for record in cluster.call("h1", volume, "guest.list"):
            if (record.get("owner") or {}).get("alive"):
                raise OSError(errno.EBUSY, f"the run record is not released: {record}")


def settle_rollback(cluster: Cluster, guest: Guest, name: str) -> None:
    try:
        found = read_durable(guest.path(cluster, "h1"))
        if not guest.image.difference(found, cluster.crashes):
            return
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        try:
            retry(lambda: cluster.botella("h1", "rollback", guest.name, name, "--yes"), 10)
        except OSError:
            cluster.grow("h1", 64)
            retry(lambda: cluster.botella("h1", "rollback", guest.name, name, "--yes"))
        cluster.totals["rollbacks that had to be repeated"] += 1
    guest.image = guest.snapshots[name].frozen(cluster.crashes)


def snapshots_of(cluster: Cluster, guest: Guest) -> set[str]:
    listed = cluster.call("h1", guest.volume, "snapshot.list", path=f"vms/{guest.name}/disk0.img")
    return {one["snapshot"] for one in listed if one["snapshot"][1:].isdecimal()}


def points_of(cluster: Cluster, guest: Guest) -> set[str]:
    listed = cluster.botella("h1", "backup", "ls", "--from", TARGET)
    return {one["point"] for one in listed["points"] if one["guest"] == guest.name}


def settle(cluster: Cluster, guest: Guest) -> bool:
    """Finds the outcome of what was interrupted.  Returns whether the guest exists."""
    (kind, argument), guest.doubt, guest.host = guest.doubt or (None, None), None, None
    present = guest.name in folders(cluster, guest.volume)
    if kind and present:
        for host in HOSTS:
            cluster.call(host, guest.volume, "disk.end",
                         socket=f"/run/botella/torture-{guest.name}.sock")
    if kind in ("exists", "deleted"):
        return present
    if kind == "moved" and not present:
        guest.volume = argument
    elif kind == "has snapshot" and argument not in snapshots_of(cluster, guest):
        del guest.snapshots[argument]
    elif kind == "rolled back":
        settle_rollback(cluster, guest, argument)
    elif kind == "grown" and guest.path(cluster, "h1").stat().st_size > len(guest.image.base):
        guest.image.base += bytes(argument)
    elif kind == "has point":
        newest = max(points_of(cluster, guest), default="")
        if newest > max(guest.points, default=""):
            guest.points = dict([*guest.points.items(), (newest, argument)][-POINTS:])
    return True


def check_guest(cluster: Cluster, guest: Guest, dice: Random) -> None:
    found = snapshots_of(cluster, guest)
    require(found == set(guest.snapshots),
            f"{guest.name} has the snapshots {found}, expected {set(guest.snapshots)}")
    for name, image in ("", guest.image), *guest.snapshots.items():
        path = guest.path(cluster, dice.choice(HOSTS), name)
        image.confirm(str(path), path.read_bytes() if name else read_durable(path), cluster.crashes)
        cluster.totals["compared snapshots" if name else "compared disks"] += 1
    for point, image in guest.points.items():
        host, copy = dice.choice(HOSTS), Guest("restored", SPARE, image)
        cluster.botella(host, "restore", guest.name, "--from", TARGET, "--at", point,
                        "--as", copy.name, "--volume", SPARE)
        image.confirm(f"restore point {point} of {guest.name}",
                      copy.path(cluster, host).read_bytes(), cluster.crashes)
        cluster.botella(host, "delete", copy.name, "--all", "--yes", "--purge")
        cluster.totals["compared restore points"] += 1


def check_names(cluster: Cluster, guests: list[Guest]) -> None:
    for volume in SMALL, SPARE:
        expected = {guest.name for guest in guests if guest.volume == volume}
        found = folders(cluster, volume)
        require(found == expected, f"{volume} has the guests {found}, expected {expected}")


def free_space(cluster: Cluster) -> int:
    """All hosts agree within 1 %, and the parts of the volume add up."""
    usages = [cluster.call(host, SMALL, "volume.usage") for host in HOSTS]
    free = [usage["free_bytes"] for usage in usages]
    for usage in usages:
        parts = sum(guest["used_bytes"] for guest in usage["guests"])
        parts += usage["free_bytes"] + usage["bin_bytes"] + usage["other_bytes"]
        if usage["freeing"] or parts != usage["total_bytes"]:
            raise OSError(errno.EAGAIN, f"the space does not add up: {usage}")
    if max(free) - min(free) > usages[0]["total_bytes"] // 100:
        raise OSError(errno.EAGAIN, f"the hosts disagree on the free space: {free}")
    return free[0]


def check_volumes(cluster: Cluster) -> None:
    """Leaves them unmounted."""
    try:
        retry(lambda: free_space(cluster), 15)
    except OSError as error:
        cluster.log(f"after 15 s: {error}")
        # A removed directory keeps its inode for as long as the kernel caches it.
        for host in HOSTS:
            cluster.run(host, "mount.botella", "--shrink-cache", f"/vmfs/{SMALL}")
        cluster.totals["rounds whose space took over 15 s to settle"] += 1
        retry(lambda: free_space(cluster))
    for volume in SMALL, SPARE:
        cluster.helper("unmount_volume", volume)
        source = cluster.helper("lun", volume)
        report = json.loads(cluster.run("h1", "fsck.botella", "--json", source))
        require(not report["errors"] and not report["leaks"], f"fsck of {volume}: {report}")
        with (cluster.luns / volume).open("r+b") as lun:
            os.fsync(lun)


def remove_filler(cluster: Cluster, host: str) -> None:
    with suppress(FileNotFoundError):
        cluster.path(host, f"/vmfs/{SMALL}/filler").unlink()
