/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The failover plan for guests that are not in the cluster yet, such as replicas:
 *
 *      their definitions -> fit_ask() of the hosts -> placing.h -> a host for each, or why none
 */
#ifndef BOTELLA_DAEMON_PLAN_NEWCOMERS_H
#define BOTELLA_DAEMON_PLAN_NEWCOMERS_H

#include "base/rpc.h"

/* The handler of site.fit (api/verbs_sites.c); 'guests' is a struct guests. */
void newcomers_on_call(struct rpc_request *request, json_t *args, void *guests);

#endif
