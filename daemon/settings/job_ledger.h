/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the backup jobs, which are replicated like the settings.  The part "jobs" keeps their
 * ledger; while it is not open, there are none. */
#ifndef BOTELLA_DAEMON_SETTINGS_JOB_LEDGER_H
#define BOTELLA_DAEMON_SETTINGS_JOB_LEDGER_H

#include "daemon/agent.h"

/* Returns { JOB: its settings }, which must not be modified. */
json_t *jobs_all_settings(struct agent *agent);

/* As settings_add_marks(), with "jobs/NAME/HOST"; and as settings_changes(). */
void jobs_add_marks(const struct agent *agent, json_t *marks);
/* As settings_mark_as(). */
void jobs_mark_as(struct agent *agent, const char *marker);
uint64_t jobs_changes(const struct agent *agent);
/* Whether the job is from before targets were checked against zones. */
bool jobs_is_exempt(const struct agent *agent, const char *name);

#endif
