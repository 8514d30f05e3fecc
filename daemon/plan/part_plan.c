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
    return rehearsal_open(agent->guests);
}

static void
close_part(void *self)
{
    (void)self; /* The part "backup" ends a rehearsal with its worker. */
}

const struct agent_part part_plan = { .name = "plan", .open = open_part, .close = close_part };
