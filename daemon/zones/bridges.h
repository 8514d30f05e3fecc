/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which bridges the hosts have, from their reports: to offer them, and to warn of others. */
#ifndef BOTELLA_DAEMON_ZONES_BRIDGES_H
#define BOTELLA_DAEMON_ZONES_BRIDGES_H

#include "daemon/agent.h"

/* 'links' is a result of links_list(). */
void bridges_add_report(json_t *links, json_t *report);
/* network.choices. */
int bridges_add_verbs(struct agent *agent) BOT_CHECK_RESULT;

/* Each returns a new warning, or NULL.  'zone' is "" for a volume without one. */
json_t *bridges_warn_of_bridge(struct agent *agent, const char *zone, const char *bridge);
/* 'name' is a value of nic.N.network. */
json_t *bridges_warn_of_network(struct agent *agent, const char *zone, const char *name);

#endif
