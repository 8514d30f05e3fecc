/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A rollback or clone whose snapshot is a point of replication (backup/site/arrival.h). */
#ifndef BOTELLA_DAEMON_GUESTS_SNAPSHOT_POINT_H
#define BOTELLA_DAEMON_GUESTS_SNAPSHOT_POINT_H

#include "backup/site/arrival.h"
#include "hypervisor/guest_snapshot.h"

/* Reads the snapshot's record and guest.conf: not for the loop.  If it is a point, snapshot->conf
 * becomes its definition at this site, which belongs to 'ret_arrival'. */
int snapshot_point_read(struct guest_snapshot *snapshot, bool for_clone, const json_t *pairings,
                        struct site_arrival *ret_arrival, char *why,
                        size_t why_size) BOT_CHECK_RESULT;
/* Makes its warnings, if there are any, the "warning" of 'result'. */
void snapshot_point_warn(const struct site_arrival *arrival, json_t *result);

#endif
