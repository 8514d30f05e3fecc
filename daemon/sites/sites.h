/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Replication to other sites, as the other parts of botellad see it (docs/guide/sites.md). */
#ifndef BOTELLA_DAEMON_SITES_SITES_H
#define BOTELLA_DAEMON_SITES_SITES_H

#include "daemon/agent.h"

struct guest_conf;

/* BOT_EREFUSED if another site has taken the guest over.  -EAGAIN for a short while after its
 * volume has appeared, until that site has been asked, and while sites_awaits() holds. */
int sites_may_start(struct agent *agent, const struct volume *volume, const struct guest_conf *conf,
                    char *why, size_t why_size) BOT_CHECK_RESULT;

/* Whether the guest is protected, and this host has no permit to run it (sites/permit.h). */
bool sites_awaits(const struct agent *agent, const struct volume *volume, const char *name);

/* 'error' is 0 also if a site does not answer. */
typedef void sites_asked(void *arg, int error, const char *why);
/* Asks the other sites whether they have the guest that is about to start; BOT_EREFUSED if so.
 * Returns false, and does not call 'done', if there is none to ask. */
bool sites_ask_start(struct agent *agent, const struct volume *volume,
                     const struct guest_conf *conf, sites_asked *done, void *arg);
/* The same, to bring sites_away() up to date. */
bool sites_ask_away(struct agent *agent, sites_asked *done, void *arg);
/* Returns the guests that are at other sites, as "away" of a selector (state/select.h). */
json_t *sites_away(const struct agent *agent);

#endif
