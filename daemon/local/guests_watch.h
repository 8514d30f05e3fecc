/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Watches the files of the guests that run on this host, for mistakes that would otherwise show
 * only at the next start.  It has a thread of its own, so that it never delays a failover.
 */
#ifndef BOTELLA_DAEMON_LOCAL_GUESTS_WATCH_H
#define BOTELLA_DAEMON_LOCAL_GUESTS_WATCH_H

#include "hypervisor/guest.h"

struct agent;
struct guests_watch;

int guests_watch_open(qb_loop_t *loop, struct guest_host *host,
                      struct guests_watch **ret_watch) BOT_CHECK_RESULT;
/* Accepts NULL. */
void guests_watch_close(struct guests_watch *watch);
/* Begins a round, unless one is in progress.  The more guests run in the cluster, the less often
 * each is checked, so that the load on the LUNs does not depend on their number. */
void guests_watch_tick(struct guests_watch *watch, size_t running_in_cluster);
/* Adds what the last round has found to the alarms of a status. */
void guests_watch_alarms(const struct guests_watch *watch, const struct agent *agent,
                         json_t *status);

#endif
