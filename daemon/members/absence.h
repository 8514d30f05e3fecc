/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Hosts that were switched off on purpose a short while ago, and so raise no critical alarm. */
#ifndef BOTELLA_DAEMON_MEMBERS_ABSENCE_H
#define BOTELLA_DAEMON_MEMBERS_ABSENCE_H

#include "daemon/agent.h"

/* Whether the silent host 'name' is one of them. */
bool absence_is_planned(struct agent *agent, const char *name);
/* Whether some host has yet to boot after a shutdown of the cluster. */
bool absence_follows_shutdown(struct agent *agent);
/* Adds "away": those that this host has seen go, for hosts whose botellad starts later. */
void absence_add_report(struct agent *agent, json_t *report);

#endif
