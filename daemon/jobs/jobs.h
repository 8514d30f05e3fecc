/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What other parts may ask the part "jobs". */
#ifndef BOTELLA_DAEMON_JOBS_JOBS_H
#define BOTELLA_DAEMON_JOBS_JOBS_H

#include "daemon/agent.h"

/* Returns the guests of the enabled backup and drill jobs, or NULL if the part is not open:
 * [{ job, drill?, guests: [{ guest, uuid, volume_uuid?, last_good_ms, too_old, damaged }] }]. */
json_t *jobs_coverage(struct agent *agent);

#endif
