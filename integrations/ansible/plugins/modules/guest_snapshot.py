#!/usr/bin/python
# SPDX-License-Identifier: GPL-2.0-or-later
# Under the GNU General Public License: version 2, version 3 or any later one.
# flake8: noqa: E402

DOCUMENTATION = r"""
module: guest_snapshot
author: Botella developers (!UNKNOWN)
short_description: Take, delete or roll back to a snapshot
description: An existing snapshot of that name is never replaced.
extends_documentation_fragment: [botella.cluster.api, botella.cluster.api.guest]
options:
  name:
    description: Name of the snapshot.
    type: str
    required: true
  state:
    description:
      - C(reverted) rolls a stopped guest back, on every run. Its disks' present contents are lost.
    type: str
    choices: [present, absent, reverted]
    default: present
  description:
    description: Stored with a new snapshot.
    type: str
  memory:
    description: Include the memory of the running guest. It is not quiesced then.
    type: bool
    default: false
  disks_only:
    description: With I(state=reverted), do not resume the guest from the snapshot's memory.
    type: bool
    default: false
  host:
    description: With I(state=reverted), where to resume it.
    type: str
  quiesce:
    description: Freeze the guest's filesystems, if it has an agent.
    type: bool
    default: true
  freeze_timeout:
    description: Limit for the freeze in seconds; 30 if omitted.
    type: int
  partial:
    description: Leave out raw LUNs and disks on other volumes, instead of failing.
    type: bool
    default: false
"""

EXAMPLES = r"""
- name: Take a snapshot before the upgrade
  botella.cluster.guest_snapshot: {guest: db, name: before-upgrade}
"""

RETURN = r"""
calls:
  description: Each C(call) that has changed something, with its C(result) as in botella-json(7).
  returned: always
  type: list
  elements: dict
"""

from ..module_utils import guests
from ..module_utils.api import Api
from ..module_utils.plan import Plan, pick, run
from ..module_utils.schema import Json

OPTIONS = dict(
    guests.GUEST_OPTIONS,
    name=dict(type="str", required=True),
    state=dict(type="str", choices=["present", "absent", "reverted"], default="present"),
    description=dict(type="str"),
    memory=dict(type="bool", default=False),
    disks_only=dict(type="bool", default=False),
    host=dict(type="str"),
    quiesce=dict(type="bool", default=True),
    freeze_timeout=dict(type="int"),
    partial=dict(type="bool", default=False),
)


def decide(api: Api, params: Json) -> Plan:
    guest, name = guests.require(api, params), params["name"]
    names = [one["snapshot"] for one in api.items("snapshot.list", **guest.address)]
    plan = Plan({"snapshots": names}, {"snapshots": list(names)})
    if params["state"] == "reverted":
        plan.after["reverted_to"] = name
        plan.add("snapshot.rollback", snapshot=name, on=params["host"],
                 disks_only=params["disks_only"] or None, **guest.address)
    elif params["state"] == "absent" and name in names:
        plan.after["snapshots"].remove(name)
        plan.add("snapshot.delete", snapshot=name, **guest.address)
    elif params["state"] == "present" and name not in names:
        plan.after["snapshots"].append(name)
        args = dict(guest.address, snapshot=name, **pick(params, "description"))
        if params["memory"]:
            plan.add("snapshot.create_memory", **args)
        else:
            plan.add("snapshot.create", no_quiesce=not params["quiesce"], **args,
                     **pick(params, "freeze_timeout", "partial"))
    return plan


def main() -> None:
    run(OPTIONS, decide)


if __name__ == "__main__":
    main()
