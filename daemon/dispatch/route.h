/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Routing: what a call is about, and on which host it runs.
 *
 * The inventory is trusted for one hop only.  The host that gets the call checks that it holds the
 * guest; if not, it reads the run record and passes the call on to the owner.
 */
#ifndef BOTELLA_DAEMON_DISPATCH_ROUTE_H
#define BOTELLA_DAEMON_DISPATCH_ROUTE_H

#include "api/verb.h"
#include "daemon/agent.h"
#include "daemon/calls/call.h"

#define ROUTE_HOPS_MAX 4

/* 'route' has what was found even with an error.  -EHOSTUNREACH: no host can be asked. */
typedef void route_done(void *arg, int error, const char *why, const struct route *route);

/* Resolves the names in 'args', which must stay until 'done', and finds the host.  'hops' counts
 * the hosts that have passed the call on.  'done' is called once, possibly before this returns. */
void route_find(struct agent *agent, const struct api_verb *verb, json_t *args, unsigned hops,
                route_done *done, void *arg);

#endif
