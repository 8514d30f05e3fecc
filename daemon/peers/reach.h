/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which zones a host reaches, and so what it may see and change.  The rules are in zones/reach.h;
 * this applies them to the roster, the inventory and the cluster settings. */
#ifndef BOTELLA_DAEMON_PEERS_REACH_H
#define BOTELLA_DAEMON_PEERS_REACH_H

#include "daemon/agent.h"
#include "zones/reach.h"

#define ZONES_MANAGERS "managers" /* settings: { HOST UUID: true } */

/* Any host of a volume can rewrite its superblock.  So on a host of several zones, a volume whose
 * mount point had another zone is alone in one that begins with ZONES_DISPUTED, until the policy
 * allows the change. */
#define ZONES_DISPUTED '('

/* 'peer' may be NULL. */
struct reach peers_reach(struct agent *agent, const char *peer);
/* Whether `botella zone manager` has appointed 'host'.  'agent' is a struct agent. */
bool zones_is_appointed(void *agent, const struct roster_host *host);
/* Whether 'host' may have been a manager at some time.  'agent' is a struct agent. */
bool zones_may_have_managed(void *agent, const char *host);

bool zones_reaches_all(struct agent *agent, const char *host);
/* 'zone' "" is that of a volume without one; NULL is reached by managers only. */
bool zones_reaches(struct agent *agent, const char *host, const char *zone);
/* Returns 0 if this host reaches all zones, else BOT_EZONE with 'why'. */
int zones_check_manager(struct agent *agent, char *why, size_t why_size) BOT_CHECK_RESULT;
/* Returns false after answering 'request' if this host does not know or reach 'zone'. */
bool zones_check_name(struct agent *agent, struct rpc_request *request, const char *zone);

/* Whether 'host' may have an entry of the settings, by zones/sections.h. */
bool zones_may_hold(struct agent *agent, const char *host, const char *section, const char *key);
/* Sends the settings again, as a host may be able to take more of them now. */
void zones_offer_settings(struct agent *agent);
/* As reach_may_write_job(). */
bool zones_may_write_job(struct agent *agent, const char *host, const char *key, const char *zone);
/* Returns what is left of the 'changes' (taken over) of a gossip source that go to 'host' or come
 * from it; NULL: nothing. */
json_t *zones_filter_gossip(struct agent *agent, const char *host, const char *source,
                            json_t *changes, bool incoming);
/* Adds "zone" to an event of this host that names a guest or a volume. */
void zones_mark_event(struct agent *agent, json_t *event);

#endif
