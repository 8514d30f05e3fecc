/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Replication to other sites, as the other parts of botellad see it (docs/guide/sites.md). */
#ifndef BOTELLA_DAEMON_SITES_SITES_H
#define BOTELLA_DAEMON_SITES_SITES_H

#include "daemon/agent.h"

struct guest_conf;

/* BOT_EREFUSED if another site has taken the guest over.  -EAGAIN for a short while after its
 * volume has appeared, until that site has been asked. */
int sites_may_start(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                    char *why, size_t why_size) BOT_CHECK_RESULT;
/* Returns a copy of the pairings by name, for site_arrive_snapshot() on any thread. */
json_t *sites_copy_pairings(const struct agent *agent);

#endif
