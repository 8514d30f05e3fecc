/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The part of botellad for snapshots: the glue for hypervisor/snapshot/, and their alarms. */
#ifndef BOTELLA_DAEMON_SNAPSHOTS_SNAPSHOTS_H
#define BOTELLA_DAEMON_SNAPSHOTS_SNAPSHOTS_H

#include "daemon/agent.h"

struct snapshots {
    struct agent *agent;
    struct snapshot_watch *watch;
};

/* ---- part_snapshots.c ---- */

/* Answers guest.resume for a guest of 'volume' (a UUID) that runs nowhere. */
void snapshots_resume(struct agent *agent, struct rpc_request *request, json_t *args,
                      const char *volume);
/* Likewise guest.stop: discards its saved memory.  If it has none, that is an error unless it
 * 'was_wanted' to run. */
void snapshots_stop(struct agent *agent, struct rpc_request *request, const char *guest,
                    const char *volume, bool was_wanted);

/* ---- watch.c: the alarms; 'part' is a struct snapshots ---- */

void snapshot_watch_tick(void *part, const struct inventory_table *table);
void snapshot_watch_status(void *part, json_t *status);
void snapshot_watch_close(struct snapshot_watch *watch);

#endif
