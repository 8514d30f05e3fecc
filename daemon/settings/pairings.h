/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the pairings with other sites.  The part "sites" maintains them. */
#ifndef BOTELLA_DAEMON_SETTINGS_PAIRINGS_H
#define BOTELLA_DAEMON_SETTINGS_PAIRINGS_H

#include "daemon/agent.h"

/* Returns the pairings whose token has been used, by name. */
json_t *sites_paired(const struct agent *agent);
/* Returns a copy of the pairings by name, for site_arrive_snapshot() on any thread. */
json_t *sites_copy_pairings(const struct agent *agent);
/* Returns "sites" of a survey (hypervisor/bin/survey.h). */
json_t *sites_claims(const struct agent *agent);

#endif
