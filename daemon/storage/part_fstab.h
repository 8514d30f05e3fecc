/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What other parts ask of the one that mounts volumes. */
#ifndef BOTELLA_DAEMON_STORAGE_PART_FSTAB_H
#define BOTELLA_DAEMON_STORAGE_PART_FSTAB_H

#include "daemon/agent.h"

/* Mounts the volume of zone_mounts.h with this UUID now, and answers 'request' once botellad has
 * the volume, or with the reason why it has not. */
void fstab_mount_now(struct agent *agent, const char *uuid, struct rpc_request *request);

/* Returns what this host should mount, by mount point.  Each value is the volume's settings or
 * { in_fstab }, and has "why": the reason why it is not mounted, or "". */
json_t *fstab_wanted(struct agent *agent);

#endif
