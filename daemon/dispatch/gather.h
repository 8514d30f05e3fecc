/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One call to all other hosts, and one answer from their answers. */
#ifndef BOTELLA_DAEMON_DISPATCH_GATHER_H
#define BOTELLA_DAEMON_DISPATCH_GATHER_H

#include "daemon/agent.h"
#include "daemon/calls/calls.h"

/* Sends 'call' with 'args' to the other hosts, merges their results with 'own', which is this
 * host's, and calls 'callback', possibly before it returns.  'args' and 'own' are borrowed. */
void gather(struct agent *agent, const char *call, json_t *args, json_t *own, calls_merge *merge,
            const struct rpc_callback *callback);

#endif
