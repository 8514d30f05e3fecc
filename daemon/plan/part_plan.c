/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Failover rehearsals.  The plan itself (daemon/plan/plan.h) belongs to the part "guests". */
#include "daemon/parts.h"

#include "daemon/plan/rehearse.h"

static int
open_part(struct agent *agent, void **ret_self)
{
    *ret_self = NULL;
    if (!agent->guests)
        return 0; /* This host cannot run guests, and has an alarm about that. */

    struct rehearsal *rehearsal = NULL;
    int error = rehearsal_open(agent->guests, &rehearsal);
    *ret_self = rehearsal;
    return error;
}

static void
close_part(void *self)
{
    if (self)
        rehearsal_close(self);
}

static void
on_network(void *self, const struct roster_host *host, bool silent)
{
    if (self && silent)
        rehearsal_yield(self, host->name);
}

const struct agent_part part_plan = {
    .name = "plan",
    .open = open_part,
    .close = close_part,
    .network = on_network,
};
