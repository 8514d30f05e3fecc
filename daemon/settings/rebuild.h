/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a cluster knows of having come from `cluster restore`: the setting SECTION_REBUILD_KEY,
 *
 *      { time_ms, passive }    when the backup was taken; see daemon/passive.h
 *
 * Whatever was revoked since that time is back, and no volume may be left to show it.  So the
 * settings count as outdated until `cluster accept` deletes this one.
 */
#ifndef BOTELLA_DAEMON_SETTINGS_REBUILD_H
#define BOTELLA_DAEMON_SETTINGS_REBUILD_H

#include "daemon/agent.h"

bool rebuild_is_passive(const struct agent *agent);
/* Ends that.  Returns as settings_set(). */
int rebuild_activate(struct agent *agent) BOT_CHECK_RESULT;

/* Returns why the settings count as outdated, as a new string; or NULL. */
json_t *rebuild_doubt(const struct agent *agent);
/* Returns 0, also if there is nothing to accept, or an error of settings_set(). */
int rebuild_accept(struct agent *agent) BOT_CHECK_RESULT;

#endif
