/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Holds a call back while base/mirror.h reads a changed file, so that its handler sees it. */
#ifndef BOTELLA_DAEMON_CALLS_DEFER_H
#define BOTELLA_DAEMON_CALLS_DEFER_H

#include "daemon/agent.h"

/* The first step of 'handler'.  While a changed file is being read, takes over the request and
 * returns true; 'handler' is then called again, unless the caller disconnects. */
bool calls_defer(struct agent *agent, rpc_handler *handler, struct rpc_request *request,
                 json_t *args, void *data);

#endif
