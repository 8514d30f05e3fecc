/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What other parts of botellad need of the jobs. */
#ifndef BOTELLA_DAEMON_JOBS_JOBS_H
#define BOTELLA_DAEMON_JOBS_JOBS_H

#include "daemon/agent.h"

/* Returns { JOB: its settings }, which must not be modified. */
json_t *jobs_all_settings(struct agent *agent);

#endif
