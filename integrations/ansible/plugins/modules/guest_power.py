#!/usr/bin/python
# SPDX-License-Identifier: GPL-2.0-or-later
# Under the GNU General Public License: version 2, version 3 or any later one.
# flake8: noqa: E402

DOCUMENTATION = r"""
module: guest_power
author: Botella developers (!UNKNOWN)
short_description: Start, shut down, power off, pause, suspend or reboot a guest
description: Waits until the guest is in that state, but not until its operating system is up.
extends_documentation_fragment: [botella.cluster.api, botella.cluster.api.guest]
options:
  state:
    description:
      - C(running) starts or resumes the guest, and C(paused) pauses a running one.
      - C(stopped) asks it to shut down, and fails after its C(shutdown.timeout).
      - C(powered_off) stops it at once. It loses what it has not written.
      - C(suspended) saves a running guest's memory to its volume, and stops it.
      - C(rebooted) and C(reset) act on every run.
    type: str
    required: true
    choices: [running, stopped, powered_off, paused, suspended, rebooted, reset]
  host:
    description: Where to start it. A running guest stays where it is.
    type: str
  force:
    description: With I(state=stopped), power it off if it does not shut down in time.
    type: bool
    default: false
  discard_memory:
    description: With I(state=running), boot a suspended guest from its disks.
    type: bool
    default: false
"""

EXAMPLES = r"""
- name: Shut a guest down
  botella.cluster.guest_power: {guest: web1, state: stopped}
"""

RETURN = r"""
calls:
  description: Each C(call) that has changed something, with its C(result) as in botella-json(7).
  returned: always
  type: list
  elements: dict
guest:
  description: The guest as in C(botella show --json), with its C(pending) changes.
  returned: if the guest exists
  type: dict
"""

from ..module_utils import guests
from ..module_utils.api import Api
from ..module_utils.errors import NotReady
from ..module_utils.plan import Plan, run
from ..module_utils.schema import Json

OPTIONS = dict(
    guests.GUEST_OPTIONS,
    state=dict(type="str", required=True,
               choices=["running", "stopped", "powered_off", "paused", "suspended", "rebooted",
                        "reset"]),
    host=dict(type="str"),
    force=dict(type="bool", default=False),
    discard_memory=dict(type="bool", default=False),
)
ACTIONS = {"paused": "guest.pause", "suspended": "guest.suspend", "rebooted": "guest.reboot",
           "reset": "guest.reset"}


def decide(api: Api, params: Json) -> Plan:
    guest, goal = guests.require(api, params), params["state"]
    shown = guest.show() if goal == "powered_off" else guest.settled()
    state = "suspended" if goal == "suspended" and shown.get("suspended") else shown["state"]
    plan = Plan({"state": state}, {"state": goal}, guest.report)
    if state == "suspended":
        return plan
    if goal in ACTIONS:
        if state not in ("running", "paused"):
            raise NotReady(f"guest {guest.name} is not running")
        # A guest that is paused for another reason resumes by itself.
        if goal != "paused" or "admin" not in shown["paused_by"]:
            plan.add(ACTIONS[goal], **guest.address)
    elif goal == "running":
        if state == "paused":
            plan.add("guest.resume", **guest.address)
        elif state != "running":
            plan.add("guest.start", on=params["host"], **guest.address,
                     discard_memory=params["discard_memory"] or None)
    elif not guests.is_down(shown):
        if goal == "stopped":
            plan.add("guest.shutdown", force=params["force"], **guest.address)
        else:
            plan.add("guest.stop", **guest.address)
    return plan


def main() -> None:
    run(OPTIONS, decide)


if __name__ == "__main__":
    main()
