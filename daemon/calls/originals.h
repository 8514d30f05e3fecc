/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which folder a grant on a single guest covers.  The grant has the guest's UUID, but so does a
 * copy of its folder.  Managers therefore record where each such guest is, and follow its renames
 * and moves while the UUID is unique:
 *
 *      UUID: { volume: UUID, name }
 *
 * This is a section of its own, because rewriting a grant could undo its concurrent removal.
 */
#ifndef BOTELLA_DAEMON_CALLS_ORIGINALS_H
#define BOTELLA_DAEMON_CALLS_ORIGINALS_H

#include "daemon/agent.h"
#include "daemon/state/table.h"

#define SETTINGS_ORIGINALS "granted-guests"

/* Whether another guest has the UUID of 'entry'. */
bool originals_is_shared(const struct inventory_table *table, const struct inventory_entry *entry);
/* Whether grants on the UUID of 'entry' cover it. */
bool originals_has(const struct agent *agent, const struct inventory_table *table,
                   const struct inventory_entry *entry);
/* Records 'entry' for a new grant.  Returns 0, or an error with 'why'; BOT_EREFUSED for a copy. */
int originals_add(struct agent *agent, const struct inventory_table *table,
                  const struct inventory_entry *entry, char *why, size_t why_size) BOT_CHECK_RESULT;
/* On a manager, brings the records up to date. */
void originals_follow(struct agent *agent, const struct inventory_table *table);

#endif
