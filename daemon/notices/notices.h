/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Alarms about what has happened.  Their host keeps them until they are acknowledged. */
#ifndef BOTELLA_DAEMON_NOTICES_NOTICES_H
#define BOTELLA_DAEMON_NOTICES_NOTICES_H

#include <jansson.h>
#include <stdbool.h>

struct agent;

/* A guest of 'volume' (a UUID) was restarted, for the 'cause' "crash" or "failover".  'text' has
 * its name and downtime.  Takes over 'subject' and 'text'. */
void notices_add_restart(struct agent *agent, const char *cause, const char *volume,
                         json_t *subject, json_t *text);
/* A change of the setting 'key' on 'host' was lost to a concurrent one.  This is the hook 'lost' of
 * struct replica, with the agent as its data.  Only managers keep the notice. */
void notices_add_conflict(struct agent *agent, const char *key, const char *host, json_t *fields);
/* Whether this host, or one that responds, has such a notice about the setting 'key'. */
bool notices_have_conflict(const struct agent *agent, const char *key);
/* The import from 'source' has stopped. */
void notices_add_import(struct agent *agent, const char *source, const char *why);

#endif
