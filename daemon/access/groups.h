/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The groups that this host knows without asking NSS or the directory: to offer them, and to warn
 * of others. */
#ifndef BOTELLA_DAEMON_ACCESS_GROUPS_H
#define BOTELLA_DAEMON_ACCESS_GROUPS_H

#include "daemon/agent.h"

/* grant.groups. */
int groups_add_verbs(struct agent *agent) BOT_CHECK_RESULT;
/* Returns a new warning if 'group' is valid but not known, else NULL. */
json_t *groups_warn(struct agent *agent, const char *group);

#endif
