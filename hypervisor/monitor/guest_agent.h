/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What botellad asks of the agent in a guest with agent = yes: addresses, shutdown, freeze. */
#ifndef BOTELLA_HYPERVISOR_MONITOR_GUEST_AGENT_H
#define BOTELLA_HYPERVISOR_MONITOR_GUEST_AGENT_H

#include "hypervisor/agent/freezer.h"
#include "hypervisor/guest.h"

/* For guest_talk.c: QMP is ready, has sent an event, or has ended. */
void guest_agent_open(struct guest *guest);
void guest_agent_event(struct guest *guest, const struct vm_event *event);
void guest_agent_close(struct guest *guest);

/* Asks the guest to power off: through its agent if that responds, else by the ACPI button. */
void guest_power_down(struct guest *guest);

/* Answers 'request' with 'shown' (taken over), plus "agent" and "addresses" if the guest runs with
 * an agent. */
void guest_agent_show(struct guest *guest, struct rpc_request *request, json_t *shown);

/* Whether the guest runs with agent = yes. */
bool guest_has_agent(const struct guest *guest);
/* As freezer_is_overdue(), for any guest. */
bool guest_thaw_is_overdue(const struct guest *guest);
/* As freeze_begin(), for a guest that has an agent.  GUEST_FREEZE_AUTO: as it was started. */
bool guest_freeze(struct guest *guest, enum guest_freeze mode, struct freeze *freeze);

#endif
