# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the cluster with the model.  Each check looks from the given host."""
import hashlib
import json
import os
import re
import time
from dataclasses import replace
from typing import Callable, Iterable

from lab import Lab
from model import ASIDE, Guest, Machine, Model, Point, is_site_point
from ops_guest import ADMIN_KEYS, MACHINE_KEYS
from points import as_restored
from reply import EACH
from script import Mismatch
from travel import stayed

Check = Callable[[Model, Lab, str], None]

DEVICE_KEYS = "disk.[0-9]+.(file|volume|backup)|cdrom.0.(file|media)"
MODELED_KEYS = f"^({'|'.join(MACHINE_KEYS | ADMIN_KEYS)}|name|uuid|template|{DEVICE_KEYS}) = "
SNAPSHOT_KEYS = f"^({'|'.join(MACHINE_KEYS)}|template|{DEVICE_KEYS}) = "
HIDDEN = "backup-|botella-suspended"  # snapshots that the model leaves out
DF_LAG_S = 30  # botella(8): figures of other hosts may be some seconds old


def compare(lab: Lab, host: str, shell: str, found: Iterable[str], wanted: Iterable[str]) -> None:
    """'found' are the lines that the shell command would print."""
    found, wanted = set(found), set(wanted)
    if found != wanted:
        raise Mismatch(f"{host}# {shell}\nmissing: {sorted(wanted - found)}\n"
                       f"unexpected: {sorted(found - wanted)}",
                       lab.script.quote("prints", "\n".join(sorted(wanted)), host, shell))


def read(lab: Lab, host: str, path: str) -> bytes:
    try:
        return lab.path(host, path).read_bytes()
    except OSError as error:
        raise Mismatch(f"{host}: {path}: {error.strerror}",
                       lab.script.quote("on", host, "cksum", path)) from None


def check_image(lab: Lab, host: str, path: str, wanted: bytes) -> None:
    found = read(lab, host, path)
    if found != wanted:
        raise Mismatch(f"{host}: {path} has {len(found)} bytes, expected {len(wanted)}; the first "
                       f"difference is at {len(os.path.commonprefix([found, wanted]))}",
                       lab.script.quote("prints", f"{hashlib.sha256(wanted).hexdigest()}  -", host,
                                        f"sha256sum <{path}"))


def check_definition(lab: Lab, host: str, guest: Guest, path: str = "",
                     pattern: str = MODELED_KEYS) -> None:
    keys = guest.machine.keys | guest.admin | {"name": guest.name, "uuid": guest.uuid}
    for n, image in guest.machine.disks.items():
        keys |= {f"disk.{n}.file": image.file, f"disk.{n}.volume": image.volume}
    path, matches = path or f"{guest.directory}/guest.conf", re.compile(pattern).match
    text, show = read(lab, host, path).decode(), "cat"
    if path.endswith(".json"):
        text, show = json.loads(text)["conf"], "jq -r .conf"
    compare(lab, host, f"{show} {path} | grep -E '{pattern}'", filter(matches, text.splitlines()),
            filter(matches, (f"{key} = {value}" for key, value in keys.items() if value)))


def check_images(lab: Lab, host: str, directory: str, wanted: dict[str, bytes],
                 is_snapshot: bool) -> None:
    """Only a snapshot has the files that are set aside, whatever their numbers are."""
    found = {re.sub(ASIDE, ".aside-", name): name for name in os.listdir(lab.path(host, directory))
             if name.endswith(".img") and (is_snapshot or not re.match(ASIDE, name))}
    wanted = {re.sub(ASIDE, ".aside-", name): data for name, data in wanted.items()}
    listing = f"ls {'-A ' * is_snapshot}{directory} | grep img$ | sed -E 's/{ASIDE}/.aside-/'"
    compare(lab, host, listing, found, wanted)
    for name, data in wanted.items():
        check_image(lab, host, f"{directory}/{found[name]}", data)


def check_folder(lab: Lab, host: str, directory: str, machine: Machine,
                 is_snapshot: bool = False) -> None:
    check_images(lab, host, directory,
                 {image.file: data for image, data in machine.local().images.items()}, is_snapshot)


def guests(model: Model, lab: Lab, host: str) -> None:
    reply = lab.query(host, "list").exited(0)
    reply.expect([EACH, "name"], model.guests)
    root = lab.path(host, "/")
    compare(lab, host, "ls -d /vmfs/*/vms/*",
            (f"/{path.relative_to(root)}" for path in root.glob("vmfs/*/vms/[!.]*")),
            (guest.directory for guest in model.guests.values()))
    for guest in model.guests.values():
        check_definition(lab, host, guest)
        for key, value in (("uuid", guest.uuid), ("volume_label", guest.volume),
                           ("state", "running" if guest.host else "stopped"),
                           ("host", guest.host), ("tags", guest.admin.get("tags", "")),
                           ("suspended", True if guest.memory else None)):
            reply.expect([{"name": guest.name}, key], [value])


def live_keys(model: Model, lab: Lab, host: str) -> None:
    for guest in model.guests.values():
        if guest.host:
            lab.query(host, "show", guest.name).exited(0).expect(
                ["failover", "priority"], [int(guest.admin.get("failover.priority") or 100)])


def files_of(lab: Lab, host: str, volume: str) -> list[str]:
    root = lab.path(host, "/")
    return [f"/{path.relative_to(root)}" for directory in ("vms", "disks")
            for path in (root / "vmfs" / volume / directory).glob("*/*")]


def disks(model: Model, lab: Lab, host: str) -> None:
    """No disk is lost, and none appears."""
    paths = []
    for replica in model.replicas.values():
        for image, data in stayed(replica).items():
            paths.append(replica.newest.guest.path(image))
            check_image(lab, host, paths[-1], data)
    for guest in model.guests.values():
        for image, data in guest.machine.images.items():
            paths.append(guest.path(image))
            check_image(lab, guest.host or host, paths[-1], data)
    compare(lab, host, "ls /vmfs/*/vms/*/*.img /vmfs/*/disks/*/*.img 2>/dev/null",
            (path for volume in model.site.volumes for path in files_of(lab, host, volume)
             if path.endswith(".img") and not re.search(ASIDE, path)),
            paths)


def check_snapshots(lab: Lab, host: str, guest: Guest, folder: str) -> None:
    directory = f"{folder}/.snapshots"
    compare(lab, host, f"ls {directory} | grep -Ev '^({HIDDEN})'",
            (n for n in os.listdir(lab.path(host, directory)) if not re.match(HIDDEN, n)),
            (name for name, snapshot in guest.snapshots.items() if snapshot.local().images))
    for name, snapshot in guest.snapshots.items():
        if snapshot.local().images:
            check_folder(lab, host, f"{directory}/{name}", snapshot, is_snapshot=True)
        if is_site_point(name):
            continue  # a rollback or a clone shows its definition
        then = replace(guest, machine=replace(snapshot, disks=snapshot.saved_disks or {}),
                       admin={"template": "yes" * (name in guest.template_snapshots)})
        check_definition(lab, host, then, f"{folder}/.snapshot-{name}.json", SNAPSHOT_KEYS)


def snapshots(model: Model, lab: Lab, host: str) -> None:
    for guest in model.guests.values():
        check_snapshots(lab, guest.host or host, guest, guest.directory)
        check_other_volumes(model, lab, guest.host or host, guest)


def check_other_volumes(model: Model, lab: Lab, host: str, guest: Guest) -> None:
    for volume in model.site.volumes:
        directory = f"/vmfs/{volume}/disks/{guest.uuid}/.snapshots"
        wanted = {name: files for name, snapshot in guest.snapshots.items() if (files := {
            image.file: data for image, data in snapshot.images.items() if image.volume == volume})}
        found = (path.name for path in lab.path(host, directory).glob("*"))
        compare(lab, host, f"ls {directory} 2>/dev/null | grep -Ev '^({HIDDEN})'",
                (name for name in found if not re.match(HIDDEN, name)), wanted)
        for name, files in wanted.items():
            check_images(lab, host, f"{directory}/{name}", files, is_snapshot=True)
    if guest.snapshots or guest.machine.spans_volumes():
        reply = lab.query(host, "snapshot", "ls", guest.name).exited(0)
        compare(lab, host, f"botella snapshot ls {guest.name} --json | jq -r '.[].snapshot' | "
                f"grep -Ev '^({HIDDEN})'",
                (s["snapshot"] for s in reply.json if not re.match(HIDDEN, s["snapshot"])),
                guest.snapshots)


def try_restore(model: Model, lab: Lab, host: str, point: Point) -> None:
    reply = lab.botella(host, "restore", point.guest.uuid, "--from", model.site.target,
                        "--at", point.id, "--as", "trial", "--volume", point.guest.volume)
    if reply.status and model.is_damaged(point):
        reply.refused("the restore point is damaged")
        return
    trial = as_restored(point, "trial", point.guest.volume, reply.exited(0).learn("uuid", ["uuid"]))
    remove = ["delete", "trial", "--all", "--yes"] + ["--purge"] * model.has_bin
    try:
        check_definition(lab, host, trial)
        check_folder(lab, host, trial.directory, trial.machine)
    except Mismatch as mismatch:
        # Another order of concurrent commands may still match, and needs the name.
        lab.query(host, *remove)
        *_, restore, bind = lab.script.lines
        del lab.script.lines[-2:]
        raise Mismatch(f"{reply.command}\n{mismatch}", restore, bind, *mismatch.lines) from None
    lab.botella(host, *remove).exited(0)


def points(model: Model, lab: Lab, host: str) -> None:
    """A point is restored when it is new, and again whenever one of its files has changed."""
    reply = lab.query(host, "backup", "ls", "--from", model.site.target).exited(0)
    reply.expect(["points", EACH, "point"], model.points)
    for point in model.points.values():
        if point.verified_damaged or not model.is_damaged(point):
            reply.expect(["points", {"point": point.id}, "state"],
                         ["damaged" if point.verified_damaged else "ok"])
        state = {path: os.path.exists(path) and os.stat(path).st_ctime_ns for path in point.objects}
        if state != point.restored_from:
            try_restore(model, lab, host, point)
            point.restored_from = state


def point_names(model: Model, lab: Lab, host: str) -> None:
    """The name of a guest finds the points that were made under an earlier name."""
    for guest in model.guests.values():
        own = model.points_of(guest.uuid)
        if own and own[-1].guest.name != guest.name:
            lab.query(host, "backup", "ls", guest.name, "--from", model.site.target).expect(
                ["points", {"uuid": guest.uuid}, "point"], [point.id for point in own])


def jobs(model: Model, lab: Lab, host: str) -> None:
    for name, job in model.jobs.items():
        lab.query(host, "job", "show", name).exited(0).expect(
            ["guests", EACH, "uuid"], [guest.uuid for guest in model.selected_by(job)])


def rules(model: Model, lab: Lab, host: str) -> None:
    for guest in model.guests.values():
        forbidden = model.forbidden_hosts(guest)
        if (guest.host or guest.is_template or model.lacks_file(guest.machine) or guest.memory
                or not (forbidden or guest.apart)):
            continue
        reply = lab.query(host, "check", guest.name)
        for candidate in model.site.hosts:
            if candidate in forbidden:
                reply.require(reply.pick(["hosts", candidate, EACH]),
                              f"no rule keeps it off {candidate}", f".hosts.{candidate} != []")
            else:
                reply.expect(["hosts", candidate], [[]])


def recycle_bin(model: Model, lab: Lab, host: str) -> None:
    if model.has_bin:
        reply = lab.query(host, "bin", "ls").exited(0)
        reply.expect(["entries", EACH, "id"], model.bin)
        for entry, guest in model.bin.items():
            reply.expect(["entries", {"id": entry, "whole": True}, "uuid"], [guest.uuid])
            if entry not in model.inspected:
                directory = f"/vmfs/{guest.volume}/.recycle/{entry}/guest"
                check_definition(lab, host, guest, f"{directory}/guest.conf")
                check_folder(lab, host, directory, guest.machine)
                check_snapshots(lab, host, guest, directory)
                model.inspected.add(entry)


def once(model: Model, lab: Lab, host: str) -> None:
    """No guest runs at both sites while the link is up."""
    running = {guest.uuid for guest in model.guests.values() if guest.host}
    if running and model.link.is_up:
        reply = lab.query(model.other.site.hosts[0], "list").exited(0)
        for uuid in running:
            reply.expect([{"uuid": uuid, "state": "running"}, "name"], [])


def replicas(model: Model, lab: Lab, host: str) -> None:
    """Each replica's newest point has its guest as of the last cycle that succeeded."""
    peer = model.other.site.name
    reply = lab.query(host, "site", "replicas", peer).exited(0)
    complete = [replica["uuid"] for replica in reply.json["replicas"] if replica["point_count"]]
    reply.require(set(complete) == set(model.replicas), f"the replicas are {complete}",
                  f"([.replicas[] | select(.point_count > 0).uuid] | sort) == "
                  f"({json.dumps(list(model.replicas))} | sort)")
    for uuid, replica in model.replicas.items():
        reply.expect(["replicas", {"uuid": uuid, "guest": replica.name}, "volume"],
                     [replica.volume])
        point_id, point = list(replica.points.items())[-1]
        if f"{uuid}/{point_id}" in model.inspected:
            continue
        newest = lab.query(host, "site", "replicas", peer, uuid).exited(0).pick(
            ["replicas", EACH, "points", EACH, "snapshot"])[0]
        for image, data in point.guest.machine.images.items():
            folder = os.path.dirname(replica.path(peer, image))
            check_image(lab, host, f"{folder}/.snapshots/{newest}/{image.file}", data)
        model.inspected.add(f"{uuid}/{point_id}")


def left_snapshots(model: Model, lab: Lab, host: str) -> None:
    """Those of a guest that is away hold space, so they are listed."""
    for guest in model.away():
        if names := [name for name in guest.snapshots if not is_site_point(name)]:
            reply = lab.query(host, "site", "replicas", model.other.site.name, guest.uuid).exited(0)
            for name in names:
                reply.mentions(f'"{name}"')


def check_space(model: Model, lab: Lab, host: str) -> None:
    reply = lab.query(host, "volume", "df").exited(0)
    reply.expect([EACH, "label"], model.site.volumes)
    for volume in reply.json:
        label, rows = volume["label"], volume["guests"]
        size = sum(lab.path(host, path).stat().st_size for path in files_of(lab, host, label))
        reply.expect([{"label": label}, "promised_bytes"], [size])
        reply.require(sum(row["size_bytes"] for row in rows) == size,
                      f"the sizes on {label} do not add up",
                      "all(([.guests[].size_bytes] | add // 0) == .promised_bytes)")
        rest = volume["total_bytes"] - volume["free_bytes"] - volume.get("bin_bytes", 0)
        rest -= sum(row["used_bytes"] for row in rows)
        reply.require(0 <= rest == volume.get("other_bytes", rest),
                      f"the used space on {label} does not add up",
                      "all(([.guests[].used_bytes, .bin_bytes, .other_bytes, .free_bytes] | add)"
                      " == .total_bytes)")


def space(model: Model, lab: Lab, host: str) -> None:
    deadline = time.monotonic() + DF_LAG_S
    while time.monotonic() < deadline:
        try:
            return check_space(model, lab, host)
        except Mismatch:
            time.sleep(0.3)
    return check_space(model, lab, host)


CHECKS: dict[str, Check] = {
    "guests": guests, "live-keys": live_keys, "disks": disks, "snapshots": snapshots,
    "jobs": jobs, "rules": rules, "bin": recycle_bin, "points": points,
    "point-names": point_names, "space": space,
}
# These hold once settle() has run.
SITE_CHECKS: dict[str, Check] = {
    "once": once, "replicas": replicas, "left-snapshots": left_snapshots,
}
