/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What other parts of botellad need for the recycle bin. */
#ifndef BOTELLA_DAEMON_BIN_PART_BIN_H
#define BOTELLA_DAEMON_BIN_PART_BIN_H

#include "daemon/agent.h"

extern const struct agent_part part_bin;

/* Returns a survey; see hypervisor/bin/survey.h. */
json_t *bin_survey(const struct agent *agent);
/* Reports the event about a guest that has entered or left the bin of 'volume' (any of its names).
 * 'entry' is {id, guest, uuid}; 'reason' is "deleted", "undeleted", "command" (it was purged), or
 * one of bin_sweep(). */
void bin_tell(struct agent *agent, const char *volume, const json_t *entry, const char *reason);

#endif
